#!/usr/bin/env bash
# streams-exactly-once.sh is streams.sh with transactions.
GUARANTEE=exactly_once_v2 exec "$(dirname "$0")/streams.sh"
