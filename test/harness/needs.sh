# Installs what a suite needs, or fails with the command that does. Source it from bash.
#   packages DEBIAN-PACKAGE...   installs those that are missing
#   needs TOOL...                does so for programs, and for java, python, node, micromamba and root

packages() {
  dpkg -s "$@" >/dev/null 2>&1 && return
  local apt=(env DEBIAN_FRONTEND=noninteractive apt-get -qq)
  [ "$(id -u)" = 0 ] || apt=(sudo -n "${apt[@]}") # a suite has no terminal to ask for a password
  "${apt[@]}" install -y --no-install-recommends "$@" >&2 && return
  "${apt[@]}" update >&2 && "${apt[@]}" install -y --no-install-recommends "$@" >&2 && return
  echo "cannot install $*; on Debian or Ubuntu, run: sudo apt-get install $*" >&2
  exit 1
}

program() { # NAME DEBIAN-PACKAGE...
  command -v "$1" >/dev/null || packages "${@:2}"
  command -v "$1" >/dev/null && return
  echo "$1 is installed, but not on PATH; add its directory, which dpkg -L $2 shows" >&2
  exit 1
}

needs() {
  local tool
  for tool; do
    case $tool in
      java)
        program javac default-jdk-headless
        program mvn maven ;;
      python) python3 -c 'import ensurepip' 2>/dev/null || packages python3-venv ;;
      node) program npm nodejs npm ;;
      gcc) program gcc gcc libc6-dev ;;
      ip) program ip iproute2 ;;
      nft) program nft nftables ;;
      systemd-analyze) program systemd-analyze systemd ;;
      micromamba)
        command -v micromamba >/dev/null && continue
        echo "micromamba is missing; install it with: bash <(curl -L micro.mamba.pm/install.sh)" >&2
        exit 1 ;;
      root)
        [ "$(id -u)" = 0 ] && continue
        echo "this suite needs root; put this before the command: sudo env \"PATH=\$PATH\"" >&2
        exit 1 ;;
      *) program "$tool" "$tool" ;;
    esac
  done
}
