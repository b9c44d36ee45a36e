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

needs() {
  local tool
  for tool; do
    case $tool in
      java)
        command -v javac >/dev/null || packages default-jdk-headless
        command -v mvn >/dev/null || packages maven ;;
      python) python3 -c 'import ensurepip' 2>/dev/null || packages python3-venv ;;
      node) command -v npm >/dev/null || packages nodejs npm ;;
      gcc) command -v gcc >/dev/null || packages gcc libc6-dev ;;
      ip) command -v ip >/dev/null || packages iproute2 ;;
      nft) command -v nft >/dev/null || packages nftables ;;
      systemd-analyze) command -v systemd-analyze >/dev/null || packages systemd ;;
      micromamba)
        command -v micromamba >/dev/null && continue
        echo "micromamba is missing; install it with: bash <(curl -L micro.mamba.pm/install.sh)" >&2
        exit 1 ;;
      root)
        [ "$(id -u)" = 0 ] && continue
        echo "this suite needs root; put this before the command: sudo env \"PATH=\$PATH\"" >&2
        exit 1 ;;
      *) command -v "$tool" >/dev/null || packages "$tool" ;;
    esac
  done
}
