# Fault injection. `--truth FILE` records each fault and its time as ground truth
# for scoring an anomaly detector:
#
#   lattice sim device-sim/scenarios/faults.yaml --dry-run --truth truth.ndjson | lattice detect > alerts.ndjson
#   lattice sim score truth.ndjson alerts.ndjson
seed: faults
# A fixed time of day makes live runs comparable. Without it, daily cycles follow the site's clock.
startHour: 8

stop:
  afterS: 14400

fleets:
  - kind: simulated
    prefix: faulty
    count: 40
    intervalMs: 5000
    faults:
      # Once an hour per device on average, at times determined by the seed.
      - { kind: spike, metric: temperature, size: 8, everyS: 3600, durationS: 10 }
      # The value freezes.
      - { kind: stuck, metric: humidity, everyS: 7200, durationS: 300 }
      # Drifts by ten degrees an hour for 15 minutes, on a quarter of the devices.
      - { kind: drift, metric: temperature, perHour: 10, everyS: 7200, durationS: 900, share: 0.25 }
      # No readings for a while.
      - { kind: dropout, everyS: 7200, durationS: 120 }
      # Duplicate and out-of-order readings; the gateways handle both.
      - { kind: duplicate, everyS: 3600, durationS: 60 }
      - { kind: reorder, everyS: 3600, durationS: 60 }
      # After two hours, one device in ten drains its battery within ten minutes and stays offline.
      - { kind: battery-death, atS: 7200, durationS: 600, share: 0.1 }

  # These clocks start five seconds ahead, gain 50 ppm, and step back one minute after an hour.
  - kind: simulated
    prefix: clockless
    count: 4
    intervalMs: 5000
    clock: { offsetMs: 5000, ppm: 50, jumps: [{ atS: 3600, byMs: -60000 }] }

  # Control group: any alert on these devices is a false positive.
  - kind: simulated
    prefix: healthy
    count: 40
    intervalMs: 5000
