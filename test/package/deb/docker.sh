# The Dockerfile's command and health check, on an empty volume and on a folder that 0.3.0's `up` wrote.
. /check/common.sh || exit
eval "export $(sed -n 's/^ENV //p' /check/Dockerfile)"
start() { $(sed -nE 's/^(ENTRYPOINT|CMD) //p' /check/Dockerfile | tr -d '[]",') >/tmp/banner & }
is_healthy() { sh -c "$(sed -n 's/^HEALTHCHECK .* CMD //p' /check/Dockerfile)"; }

not is_healthy
start
eventually is_healthy
store_reading
lattice backup --unencrypted --snapshot /data/snapshots
kill $!
wait $!
not is_healthy
ok 'stores a reading, and is healthy only while it runs'

mv .lattice first
start
eventually is_healthy
eventually restore_in_console .lattice /data/snapshots
eventually has_reading
kill $!
wait $!
ok 'runs a site that the console restored, in the same process'

mv .lattice restored
mkdir .lattice
tar -xmf /check/data.tar.gz -C .lattice
start
eventually is_healthy
eventually grep 'running as node-1' /tmp/banner
has_ten() { [ "$(lattice data export --device "$1" --metric temperature --from 2000-01-01 | grep -c "$1")" = 10 ]; }
for device in in-chunk in-journal in-gateway in-broker; do eventually has_ten $device; done
ok 'takes over a 0.3.0 volume with its stored and queued readings'
