#!/usr/bin/env bash
# Starts what a large company would run on many machines on this one: two collectors, Kafka, a server, and its archive in object storage. Sends a day
# of traffic, kills each part meanwhile, and asks the same question of Spoor, DuckDB and ClickHouse. Used by make scale-demo, which installs the parts.
# Environment: SPOOR (binary), KAFKADIR (jars), S3DIR (versitygw), ENGINES (Python packages), EVENTS.
set -euo pipefail
spoor=$(realpath "${SPOOR:-bin/spoor}") events=${EVENTS:-100000}
funnel='funnel view_product -> add_to_cart -> purchase_completed within 7d from 2026-05-01 to 2026-05-02'
data=$(mktemp -d)
declare -A pids
export AWS_ACCESS_KEY_ID=scale-demo AWS_SECRET_ACCESS_KEY=scale-demo-secret AWS_REGION=us-east-1

say() { printf '%3d s  %s\n' "$SECONDS" "$*"; }
fail() {
  printf 'The demo failed: %s\n' "$*" >&2
  for log in "$data"/*.log; do printf -- '--- the end of %s\n' "$(basename "$log")" >&2; tail -n 5 "$log" >&2; done
  exit 1
}
stop() {
  trap - EXIT INT TERM
  for part in "${!pids[@]}"; do kill -KILL "${pids[$part]}" 2>/dev/null || true; done
  wait 2>/dev/null || true
  rm -rf "$data"
}
trap stop EXIT
trap 'exit 1' INT TERM

# port NAME sets port[NAME] to one that nobody listens on.
declare -A port
choose_port() {
  for _ in {1..100}; do
    port[$1]=$((20000 + RANDOM % 12000))
    if [[ " ${port[*]} " != *" ${port[$1]} "*" ${port[$1]} "* ]] && ! (exec 3<>"/dev/tcp/127.0.0.1/${port[$1]}") 2>/dev/null; then return; fi
  done
  fail 'no free port found'
}
for part in kafka controller store server collector1 collector2; do choose_port $part; done
server=http://127.0.0.1:${port[server]}
topic=kafka://127.0.0.1:${port[kafka]}/events

# Each part has a function that becomes it, also after it was killed.
kafka() { exec java -Xmx512m -cp "$KAFKADIR/*" kafka.Kafka "$data/kafka.properties"; }
store() { exec "$S3DIR/versitygw" --port "127.0.0.1:${port[store]}" --access "$AWS_ACCESS_KEY_ID" --secret "$AWS_SECRET_ACCESS_KEY" --quiet posix "$data/store"; }
server() {
  exec "$spoor" serve --data "$data/server" --listen "127.0.0.1:${port[server]}" --allow-private-webhooks \
    --archive s3://lake/spoor --archive-endpoint "http://127.0.0.1:${port[store]}" --archive-delay 1s --archive-interval 2s
}
collector1() { exec "$spoor" collect --to "$topic" --server "$server" --listen "127.0.0.1:${port[collector1]}" --data "$data/collector1"; }
collector2() { exec "$spoor" collect --to "$topic" --server "$server" --listen "127.0.0.1:${port[collector2]}" --data "$data/collector2"; }

# start PART returns when the part takes connections.
start() {
  "$1" >>"$data/$1.log" 2>&1 &
  pids[$1]=$!
  for _ in {1..900}; do
    if (exec 3<>"/dev/tcp/127.0.0.1/${port[$1]}") 2>/dev/null; then return; fi
    kill -0 "${pids[$1]}" 2>/dev/null || fail "$1 ended"
    sleep 0.1
  done
  fail "$1 does not start within 90 seconds"
}

# crash PART SECONDS kills a part, and starts it again after a while.
crash() {
  say "kill -9 $1, for $2 s"
  kill -KILL "${pids[$1]}"
  wait "${pids[$1]}" 2>/dev/null || true
  sleep "$2"
  start "$1"
}

mkdir -p "$data/store/lake"
cat >"$data/kafka.properties" <<SETTINGS
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:${port[controller]}
listeners=PLAINTEXT://127.0.0.1:${port[kafka]},CONTROLLER://127.0.0.1:${port[controller]}
advertised.listeners=PLAINTEXT://127.0.0.1:${port[kafka]}
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
log.dirs=$data/kafka
num.partitions=4
offsets.topic.replication.factor=1
SETTINGS
say 'starting Kafka, object storage, a server and two collectors'
java -cp "$KAFKADIR/*" kafka.tools.StorageTool format -t c2NhbGUtZGVtby1rYWZrYQ -c "$data/kafka.properties" >"$data/format.log" 2>&1 || fail 'Kafka could not prepare its directory'
for part in kafka store server collector1 collector2; do start $part; done
until "$spoor" topic put traffic --server "$server" --url "$topic" --from-start >"$data/topic.log" 2>&1; do
  if [ "$SECONDS" -gt 120 ]; then fail 'the server cannot read the topic'; fi
  sleep 0.5
done

"$spoor" bench generate --events "$events" --days 1 --out "$data/day.ndjson"
sent=$(grep -o '^{"eventId":"[^"]*"' "$data/day.ndjson" | sort -u | wc -l)
say "sending a day with $sent events through both collectors, within about 40 s"
awk -v a="$data/1.ndjson" -v b="$data/2.ndjson" '{ print > (NR % 2 ? a : b) }' "$data/day.ndjson"
senders=()
for i in 1 2; do
  "$spoor" import --strict --server "http://127.0.0.1:${port[collector$i]}" --rate $((events / 80 + 1)) --batch 200 --retry-for 2m "$data/$i.ndjson" >"$data/import$i.log" 2>&1 &
  senders+=($!)
done
sleep 4; crash collector1 1
sleep 4; crash kafka 4
sleep 4; crash server 3
sleep 2; crash collector2 1
for sender in "${senders[@]}"; do wait "$sender" || fail 'events could not be sent'; done

# number URL MEMBER [BODY] prints a number in a response of the server.
number() {
  curl -sf "$server$1" ${3:+-d "$3"} | grep -oE "\"$2\": ?[0-9]+" | head -n 1 | grep -oE '[0-9]+$' || echo 0
}
say 'everything is sent; waiting until the server has it'
until [ "$(number /api/query value "trend count of any from 2026-05-01 to 2026-05-03")" = "$sent" ]; do
  if [ "$SECONDS" -gt 300 ]; then fail "the server does not have the $sent events"; fi
  sleep 0.5
done
say 'waiting until the archive has it'
until [ "$(number /api/raw events)" = "$sent" ]; do
  if [ "$SECONDS" -gt 400 ]; then fail "the archive has $(number /api/raw events) of $sent events"; fi
  sleep 0.5
done

say "all $sent events are there, each once. The same question to all engines:"
echo
echo "  $funnel"
echo
# Object storage on this machine is a directory, from which the engines read.
export PYTHONPATH=$ENGINES
for engine in duckdb clickhouse; do
  "$spoor" query --engine $engine --format json --archive "$data/store/lake/spoor" "$funnel" >"$data/$engine.json" || fail "$engine does not run"
done
curl -sf "$server/api/query" -d "$funnel" >"$data/native.json"
python3 - "$data" <<'PYTHON' || fail 'the engines do not agree'
import json, sys

names = {"Spoor": "native", "DuckDB": "duckdb", "ClickHouse": "clickhouse"}
results = {name: json.load(open(f"{sys.argv[1]}/{file}.json"))["steps"] for name, file in names.items()}
steps = results["Spoor"]
columns = {name: [step["users"] for step in result] for name, result in results.items()}
print("  " + "users who reached".ljust(22) + "".join(name.rjust(12) for name in columns))
for i, step in enumerate(steps):
    print("  " + step["event"].ljust(22) + "".join(f"{numbers[i]:12,}" for numbers in columns.values()))
sys.exit(len({tuple(numbers) for numbers in columns.values()}) != 1)
PYTHON
