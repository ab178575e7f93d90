#!/bin/sh
# Runs, draws, simulates and resumes the checkout. `make demo` runs this script.
set -eu
cd "$(dirname "$0")"

bold='' plain=''
if [ -t 1 ]; then
  bold=$(printf '\033[1m') plain=$(printf '\033[0m')
fi

say() { printf '\n%s# %s%s\n' "$bold" "$*" "$plain"; }

show() {
  printf '$ %s\n' "$*"
  "$@"
}

say "Run the checkout with 500 orders, 25 at a time. Some orders fail, and one line is invalid."
show effactor run shop:checkout_all --input orders.jsonl

say "Draw the checkout without running it. Then draw it for a declined card."
show effactor dry-run shop:checkout_one
show effactor dry-run shop:checkout_one --answers declining --format mermaid

say "Simulate a version with a bug. The simulator finds the order of messages that causes it."
status=0
show effactor simulate shop:oversells --schedules 2000 --seed 0 || status=$?
if [ "$status" -ne 1 ]; then
  echo "the demo failed: simulate did not find the bug: its exit status is $status, not 1" >&2
  exit 1
fi

say "Replay the failing run from its token."
token=$(effactor simulate shop:oversells --json | sed -n 's/.*"token": "\(.*\)".*/\1/p')
status=0
show effactor replay shop:oversells "$token" --trace || status=$?
if [ "$status" -ne 1 ]; then
  echo "the demo failed: the replay did not fail: its exit status is $status, not 1" >&2
  exit 1
fi

say "Simulate the correct version, with a slow bank, timeouts and a blocked card."
show effactor simulate shop:never_oversold --schedules 500 --seed 0

say "Run the same checkout durably. Kill it after 250 orders, and start it again."
python demo_durable.py

say "Crash a payment before and after each transaction. The sweep finds a double charge."
show python double_charge.py
