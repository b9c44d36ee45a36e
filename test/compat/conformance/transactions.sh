# The transactions step of every client. Sourced by run.sh after clients.sh.

# only_transactions reports whether the other steps are left out.
only_transactions() { [ "$only" = transactions ]; }

# transactions has a program commit, abort and commit a transaction, and then read the topic with
# read_committed. No broker is killed meanwhile: the programs do not retry a failed transaction.
transactions() { # CLIENT COMMAND...
  local client=$1; shift
  if [ "${idempotence:-}" = no ]; then
    did "$client" "commit and abort" "no transactional producer"
    did "$client" read_committed "not tested"
    return
  fi
  alone check_transactions "$client" "$@"
  did "$client" "commit and abort"
  did "$client" read_committed
}

# check_transactions also reads the topic with kcat at both isolation levels. That shows that the
# aborted records reached the log, and that another client sees the same records at the same offsets.
check_transactions() { # CLIENT COMMAND...
  local topic=$run-$1-transactions out=$work/$1.committed; shift
  needs kcat
  "$work/kgo" create "$bootstrap" "$topic"
  "$work/kgo" ready "$bootstrap" "$topic"
  limited "$@" transact "$bootstrap" "$topic"
  limited "$@" committed "$bootstrap" "$topic" >"$out"
  "$judge" transactions <"$out"
  kcat_records "$topic" read_uncommitted -e | "$judge" transactions -uncommitted
  kcat_records "$topic" read_committed -e | sort | diff - <(sort "$out")
}

# limited gives a program five minutes. Shell functions set their own limits.
limited() { if declare -F "$1" >/dev/null; then "$@"; else timeout 300 "$@"; fi; }

kcat_records() { # TOPIC ISOLATION OPTION...
  timeout 60 kcat -C -b "$bootstrap" -t "$1" -o beginning -q -X isolation.level="$2" -X fetch.wait.max.ms=10 \
    -f 'record %p %o %s\n' "${@:3}"
}

# kcat_verbs implements the two verbs with kcat. One run of it writes one transaction to one partition.
kcat_verbs() { # VERB BOOTSTRAP TOPIC
  local p writers=()
  if [ "$1" = committed ]; then kcat_records "$3" read_committed -c 60; return; fi
  for p in 0 1 2; do
    kcat_transact "$3" "$p" &
    writers+=($!)
  done
  for p in "${writers[@]}"; do wait "$p"; done
}

kcat_transact() { # TOPIC PARTITION
  local topic=$1 p=$2 input=$work/kcat.input.$2 writer
  local produce=(timeout 60 kcat -P -b "$bootstrap" -t "$topic" -p "$p" -X transactional.id="$topic-$p")
  seq -f 'first-%.0f' "$p" 3 29 | "${produce[@]}"
  # kcat aborts if it gets a signal before its input ends. It reads in blocks, and skips empty lines.
  mkfifo "$input"
  "${produce[@]}" <"$input" & writer=$!
  {
    seq -f 'aborted-%.0f' "$p" 3 29
    printf '\n%.0s' {1..4096}
    kcat_records "$topic" read_uncommitted -p "$p" -c 20 >/dev/null
    kill "$(pgrep -P "$writer")"
  } >"$input"
  wait "$writer"
  seq -f 'last-%.0f' "$p" 3 29 | "${produce[@]}"
}

# kafka_tools_transactions has the console consumer read transactions that franz-go wrote.
kafka_tools_transactions() {
  alone check_transactions kafka-tools kafka_tools_verbs
  did kafka-tools "commit and abort" "no transactions in the console producer"
  did kafka-tools read_committed
}

kafka_tools_verbs() { # VERB BOOTSTRAP TOPIC
  if [ "$1" = transact ]; then "$work/kgo" "$@"; return; fi
  timeout 300 "$kafka" kafka-console-consumer --bootstrap-server "$2" --topic "$3" --from-beginning \
    --isolation-level read_committed --max-messages 60 \
    --formatter-property print.partition=true --formatter-property print.offset=true |
    sed 's/Partition:\([0-9]*\)\tOffset:\([0-9]*\)\t/record \1 \2 /'
}

# transactions_table prints the results of this step for every client.
transactions_table() {
  local client feature result
  echo '| client | commit and abort | read_committed |'
  echo '| --- | --- | --- |'
  for client in "${everyone[@]}"; do
    [ -f "$results/$client.commit" ] || continue
    printf '| %s |' "$(cat "$results/$client.name" 2>/dev/null || echo "$client")"
    for feature in "commit and abort" read_committed; do
      result=$(awk -F'\t' -v feature="$feature" '$1 == feature { print $2 }' "$results/$client.tsv")
      printf ' %s |' "${result:-FAILED}"
    done
    echo
  done
}

transactions_section() {
  cat <<'EOF'

## Transactions

Each client commits a transaction, aborts one and commits another, over three partitions of one broker. Its
`read_committed` consumer must get exactly the committed records. kcat must read the same records at the same offsets,
and with `read_uncommitted` also the aborted ones. `make suite NAME=conformance ONLY=transactions` runs this step alone.

EOF
  transactions_table
}
