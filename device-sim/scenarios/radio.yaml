# Faults of radio sensors, for trying "No data" alerts. docs/reference/test-methods.md compares the burst loss with recordings.
seed: radio

fleets:
  # A lossy link: four readings in ten are lost, mostly one or two at a time, and rarely hundreds.
  - kind: simulated
    prefix: far
    count: 2
    intervalMs: 5000
    faults:
      - { kind: burst-loss }

  # Good links to one bridge, which fails for ten minutes about once an hour.
  - kind: simulated
    dialect: zigbee2mqtt
    prefix: room
    count: 13
    intervalMs: 5000
    faults:
      - { kind: burst-loss, chance: 0.0037 }
      - { kind: outage, everyS: 3600, durationS: 600 }

  # Probes that send an error value for five minutes at a time.
  - kind: simulated
    prefix: probe
    count: 2
    intervalMs: 5000
    faults:
      - { kind: error-value, metric: temperature, value: -327.68, everyS: 1800, durationS: 300 }
