#!/bin/sh
# notices.sh prints the licences of everything that is linked into moldau for GOOS and GOARCH. It
# fails if a module has none. It is POSIX sh, because the Dockerfile runs it on Alpine.
set -eu
cd "$(dirname "$0")/../.."
. tools/goflags.sh
export LC_ALL=C

# A package may have a licence of its own, so this looks in each directory up to its module's root.
licence_files() { # MODULE_DIRECTORY PACKAGE_DIRECTORY
  directory=$2
  while :; do
    find "$directory/" -maxdepth 1 -type f ! -name '*.go' \
      \( -iname 'licen[cs]e*' -o -iname 'copying*' -o -iname 'notice*' -o -iname 'patents*' \)
    [ "$directory" != "$1" ] || break
    directory=${directory%/*}
  done
}

print_module() { # NAME DIRECTORY FILES
  if [ -z "$3" ]; then
    echo "notices: $1 has no licence file in $2; it cannot be distributed without one" >&2
    exit 1
  fi
  echo "$3" | sort -u | while read -r file; do
    printf '\n======== %s: %s\n\n' "$1" "${file#"$2"/}"
    cat "$file"
  done
}

packages=$(go list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}}|{{.Dir}}|{{$.Dir}}{{end}}{{end}}' ./cmd/moldau)
goroot=$(go env GOROOT)

echo "Moldau contains the following third-party software."
echo "The source code of each Go module is available under its path and version: go mod download PATH@VERSION."
print_module "Go $(go env GOVERSION)" "$goroot" "$(licence_files "$goroot" "$goroot")"
echo "$packages" | cut -d'|' -f1,2 | sort -u | while IFS='|' read -r module root; do
  files=$(echo "$packages" | grep -F "$module|$root|" | while IFS='|' read -r _ _ package; do licence_files "$root" "$package"; done)
  print_module "$module" "$root" "$files"
done
