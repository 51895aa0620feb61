#!/bin/sh
# Checks the /health, /ready and /metrics endpoints of a numax node. Needs curl.
set -u

usage() {
    cat <<'USAGE'
Usage: check-observability.sh [URL]

URL is the node's [observability] listen address.
The default is http://127.0.0.1:9100.

Exit status:
  0  the node is healthy, is ready and exports metrics
  1  the server responds, but a check failed
  2  no response
  3  wrong usage, or curl is missing
USAGE
}

case "$#:${1-}" in
    1:-h | 1:--help) usage; exit 0 ;;
    0: | 1:[!-]*) ;;
    *) usage >&2; exit 3 ;;
esac
if ! command -v curl >/dev/null; then
    echo "This script needs curl. Install it and try again." >&2
    exit 3
fi

url=${1:-http://127.0.0.1:9100}
url=${url%/}
url=${url%/metrics}
result=0

# check PATH PATTERN: expects status 200 and a line that matches PATTERN.
check() {
    if ! response=$(curl --silent --show-error --globoff --max-time 10 --write-out '\n%{http_code}' "$url$1"); then
        printf 'FAIL %s: no response from %s\n' "$1" "$url"
        echo "     Check that the node runs with [observability] listen set to this address."
        exit 2
    fi
    status=$(printf '%s\n' "$response" | tail -n 1)
    if [ "$(printf '%s\n' "$response" | grep -c "$2")" = 0 ]; then
        echo "FAIL $1: HTTP $status, but not from a numax metrics listener. Check the port."
        result=1
    elif [ "$status" != 200 ]; then
        echo "FAIL $1: HTTP $status. Run 'numax status' to see why."
        result=1
    else
        echo "ok   $1"
    fi
}

check /health '"state"'
check /ready '"state"'
check /metrics '^numax_info{'
exit "$result"
