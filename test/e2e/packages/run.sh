#!/usr/bin/env bash
# run.sh [PART...] tests what users install. The parts, by default all:
#   release      make dist for this machine, the archive, the .deb, the systemd unit, make install
#   go-install   go install of HEAD from a local git URL
#   containers   the Dockerfile, the Compose files and the Helm chart; RUN=REGEX selects tests
# It needs root on Debian or a derivative, because it uses namespaces to leave the machine's
# packages, users and ports alone. If helm or docker-compose is missing, it needs micromamba.
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
cd "$root"
[ "$(id -u)" = 0 ] || die "namespaces and chroot need root; run it with sudo"

tools=${XDG_CACHE_HOME:-$HOME/.cache}/moldau-packages
PATH=$PATH:$tools/conda/bin
arch=$(go env GOARCH)
isolated=(unshare --net --mount sh -ec 'ip link set lo up; exec "$@"' isolated)

container_tools() {
  mkdir -p "$tools"
  if ! command -v helm >/dev/null || ! command -v docker-compose >/dev/null; then
    needs micromamba
    micromamba create -q -y -p "$tools/conda" -c conda-forge kubernetes-helm docker-compose
  fi
  if [ ! -x "$tools/busybox" ]; then
    (cd "$work" && apt-get update -qq && apt-get download -qq -o APT::Sandbox::User=root busybox-static)
    dpkg-deb -x "$work"/busybox-static_*.deb "$work/busybox"
    cp "$(find "$work/busybox" -type f -path '*/bin/busybox')" "$tools/busybox"
  fi
}

# unpack builds the release files once, and sets unpacked to the contents of the archive.
unpack() {
  unpacked=$work/moldau_1.2.3-rc.1_linux_$arch
  [ ! -d "$unpacked" ] || return 0
  make -s dist PLATFORMS="linux/$arch" VERSION=1.2.3-rc.1 DIST="$work/dist"
  tar -C "$work" -xzf "$work/dist/${unpacked##*/}.tar.gz"
}

part_release() {
  needs systemd-analyze
  unpack
  (cd "$work/dist" && sha256sum --check --quiet SHA256SUMS && [ "$(wc -l <SHA256SUMS)" = 2 ]) || die "SHA256SUMS is wrong"
  make -s dist PLATFORMS="linux/$arch" VERSION=1.2.3-rc.1 DIST="$work/again" | tail -2 | cmp - "$work/dist/SHA256SUMS" ||
    die "a second build has other checksums"
  [[ $("$unpacked/moldau" version) == "moldau 1.2.3-rc.1 ("* ]] || die "the archive's binary has the wrong version"
  ! ldd "$unpacked/moldau" &>/dev/null || die "the binary is not static"
  for module in $(go version -m "$unpacked/moldau" | awk '$1 == "dep" { print $2 }') Go; do
    grep -qF "======== $module " "$unpacked/THIRD_PARTY_NOTICES.txt" || die "the notices lack $module"
  done
  ! make -s dist PLATFORMS=plan9/386 DIST="$work/again" 2>"$work/error" || die "make dist accepted an unknown platform"
  grep -q 'unknown platform plan9/386' "$work/error"
  "${isolated[@]}" test/e2e/packages/installed.sh deb "$work"/dist/*.deb

  make -s install DESTDIR="$work/staged" PREFIX=/opt/moldau BIN="$work/built"
  "${isolated[@]}" test/e2e/packages/installed.sh binary "$work/staged/opt/moldau/bin/moldau"
}

part_go-install() {
  local module=github.com/moldau/moldau commit version
  commit=$(git rev-parse HEAD)
  git init -q --bare -b main "$work/moldau.git"
  git push -q "$work/moldau.git" HEAD:refs/heads/main
  # GIT_ALLOW_PROTOCOL keeps git off the network if the rewrite does not apply.
  (cd "$work" && GIT_ALLOW_PROTOCOL=file GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0="url.file://$work/moldau.git.insteadOf" \
    GIT_CONFIG_VALUE_0="https://$module" GOPRIVATE=github.com/moldau GOBIN="$work/gobin" \
    go install "$module/cmd/moldau@$commit")
  version=$(go version -m "$work/gobin/moldau" | awk '$1 == "mod" { print substr($3, 2) }')
  [[ $("$work/gobin/moldau" version) == "moldau $version ("* ]] || die "moldau version does not say $version"
  "${isolated[@]}" test/e2e/packages/installed.sh binary "$work/gobin/moldau"
}

part_containers() {
  container_tools
  unpack
  go_test_with manual -c -o "$work/packages.test" ./test/e2e/packages
  (cd test/e2e/packages && "${isolated[@]}" "$work/packages.test" -test.v -test.run "${RUN:-}" -built "$unpacked" -busybox "$tools/busybox")
}

needs ip
[ $# -gt 0 ] || set -- release go-install containers
for part; do
  declare -F "part_$part" >/dev/null || die "unknown part $part; choose from release, go-install and containers"
  "part_$part"
  say "ok: $part"
done
