# Replays a CSV file: columns are named and converted as by `lattice store import`.
seed: csv

# Devices respond to calls: lattice device call office-001 identify
commands: true

fleets:
  - kind: csv-replay
    prefix: office
    # Relative to this file.
    file: office.csv
    # Dates, Unix time or elapsed seconds. If omitted, one row is sent every intervalMs.
    timeColumn: time
    # One hour per minute. The replay loops, intervalMs after the last row.
    speed: 60
    intervalMs: 300000
    # Each device starts at a different row.
    count: 3
    # This fraction of the devices publishes at QoS 0, without acknowledgements.
    qos0Share: 0.3
    # Payloads are padded with spaces to a random size in this range.
    payloadBytes: { min: 200, max: 1000 }
