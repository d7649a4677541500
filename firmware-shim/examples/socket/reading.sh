#!/bin/sh
# Sends a reading to the Lattice shim, in InfluxDB's line protocol, and fails unless it is stored on disk.
# Needs nc from netcat-openbsd.
#
#   ./reading.sh /run/lattice/readings.sock 'reading soil_moisture=41.5,pump=true'
set -eu
answer=$(printf '%s\n' "$2" | nc -N -U "$1")
[ "$answer" = ok ] || { echo "$answer" >&2; exit 1; }
