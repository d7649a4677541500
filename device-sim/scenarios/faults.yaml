# What goes wrong in the field, on purpose. `--truth FILE` writes down each fault with its time, so that whoever looks for them
# can be scored:
#
#   lattice sim device-sim/scenarios/faults.yaml --dry-run --truth truth.ndjson | lattice detect > alerts.ndjson
#   lattice sim score truth.ndjson alerts.ndjson
seed: faults

stop:
  afterS: 14400

fleets:
  - kind: simulated
    prefix: faulty
    count: 40
    intervalMs: 5000
    faults:
      # On the average once an hour on each device, at times that follow from the seed.
      - { kind: spike, metric: temperature, size: 8, everyS: 3600, durationS: 10 }
      # The value stays what it was.
      - { kind: stuck, metric: humidity, everyS: 7200, durationS: 300 }
      # Ten degrees an hour away from the truth, for a quarter of an hour, on a quarter of the devices.
      - { kind: drift, metric: temperature, perHour: 10, everyS: 7200, durationS: 900, share: 0.25 }
      # No readings for a while.
      - { kind: dropout, everyS: 7200, durationS: 120 }
      # Sent twice, and in the wrong order: the gateways put both right.
      - { kind: duplicate, everyS: 3600, durationS: 60 }
      - { kind: reorder, everyS: 3600, durationS: 60 }
      # After two hours one device in ten runs down within ten minutes, and is not heard again.
      - { kind: battery-death, atS: 7200, durationS: 600, share: 0.1 }

  # Their clocks are five seconds ahead, gain 50 ppm, and are set back by a minute after an hour.
  - kind: simulated
    prefix: clockless
    count: 4
    intervalMs: 5000
    clock: { offsetMs: 5000, ppm: 50, jumps: [{ atS: 3600, byMs: -60000 }] }

  # Nothing is wrong here: every alert about these is false.
  - kind: simulated
    prefix: healthy
    count: 40
    intervalMs: 5000
