# The flags of every go command in this repository. The Makefile and the scripts source this file, so that
# the build, the tests and the linters share Go's build cache. It is POSIX sh, and may be sourced again.

# -trimpath lets clones share the cache. Without DWARF, and with fewer garbage collections in the
# compiler, compiling takes 40% less CPU. The user's own GOFLAGS come last, and so take precedence.
shared_flags="-trimpath -gcflags=all=-dwarf=false -ldflags=-w '-toolexec=env GOGC=400'"
case ${GOFLAGS:-} in
  "$shared_flags"*) ;;
  *) GOFLAGS="$shared_flags $(go env GOFLAGS)" ;;
esac
export GOFLAGS CGO_ENABLED=0

# With this tag, virtual time can pass while a goroutine waits for one of franz-go's locks. It makes
# the producer 70% more expensive, so tests and linters have it, and programs do not.
test_tags=synctests

# go_test is go test with broken invariants that panic. It leaves vet to .ci/lint.
go_test() {
  case $GOFLAGS in
    *-run=* | *-skip=* | *-list=* | *-count=0*)
      echo "GOFLAGS leaves tests out; remove -run, -skip, -list and -count=0 from it, and select with TEST" >&2
      return 2 ;;
  esac
  go test -tags="$test_tags" -ldflags='-w -X=github.com/moldau/moldau/internal/base/invariant.mode=strict' -vet=off "$@"
}

# go_test_with also selects the test files that have the tag, and never uses a cached result: such
# tests depend on programs and servers that Go's test cache does not know.
go_test_with() { # TAG ARGUMENT...
  extra_tag=$1
  shift
  go_test -tags="$test_tags,$extra_tag" -count=1 "$@"
}
