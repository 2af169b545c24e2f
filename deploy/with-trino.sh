#!/usr/bin/env bash
# Runs a command while Trino reads a temporary archive through the Iceberg REST catalog of a Spoor server. Used by make trino.
# Environment: TRINO_HOME (an unpacked trino-server), SPOOR (binary), PORT (of Trino; Spoor takes the next one).
# The command gets SPOOR_TRINO_URL, and SPOOR_TRINO_ARCHIVE, the directory to write archives to.
set -euo pipefail
[ -d "${TRINO_HOME:-}/plugin/iceberg" ] || { echo 'Set TRINO_HOME to the directory of trino-server: https://trino.io/download' >&2; exit 1; }
home=$(realpath "$TRINO_HOME") port=${PORT:-17580} key=read-key-of-the-trino-test
data=$(mktemp -d)
pids=()
stop() {
  kill -KILL "${pids[@]}" 2>/dev/null || true
  wait 2>/dev/null || true
  rm -rf "$data"
}
trap stop EXIT
trap 'exit 1' INT TERM

mkdir -p "$data"/{archive,catalog,plugin}
ln -s "$home/plugin/iceberg" "$data/plugin/" # the others take a minute to load
# A server serves the catalog of another store's archive, but does not write to it.
echo '{"version": 1, "store": "store"}' >"$data/archive/owner.json"
"${SPOOR:-bin/spoor}" serve --data "$data/spoor" --listen "127.0.0.1:$((port + 1))" --archive "$data/archive" --read-key $key >"$data/spoor.log" 2>&1 &
pids+=($!)

cat >"$data/catalog/lake.properties" <<END
connector.name=iceberg
iceberg.catalog.type=rest
iceberg.rest-catalog.uri=http://127.0.0.1:$((port + 1))/iceberg
iceberg.rest-catalog.security=OAUTH2
iceberg.rest-catalog.oauth2.token=$key
END
cat >"$data/config.properties" <<END
node.environment=test
node.bind-ip=127.0.0.1
node.internal-address=127.0.0.1
http-server.http.port=$port
http-server.log.enabled=false
discovery.uri=http://127.0.0.1:$port
plugin.dir=$data/plugin
catalog.config-dir=$data/catalog
query.max-history=10
query.min-expire-age=10s
END
(cd "$data" && exec java -Xmx3g -XX:+UseG1GC -XX:TieredStopAtLevel=1 -XX:ReservedCodeCacheSize=256m -Djdk.attach.allowAttachSelf=true \
  -Dconfig=config.properties -cp "$home/lib/*" io.trino.server.TrinoServer) >"$data/trino.log" 2>&1 &
pids+=($!)
until grep -qs 'SERVER STARTED' "$data/trino.log"; do
  for pid in "${pids[@]}"; do
    kill -0 "$pid" 2>/dev/null || { echo 'Trino or Spoor did not start:' >&2; tail -n 30 "$data"/*.log >&2; exit 1; }
  done
  sleep 1
done

# Sessions of Trino have the time zone of the client, which must not change results.
TZ=Asia/Tokyo SPOOR_TRINO_URL=http://127.0.0.1:$port/lake SPOOR_TRINO_ARCHIVE=$data/archive "$@"
