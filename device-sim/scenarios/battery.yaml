# Battery sensors on Wi-Fi. Each connects for a reading, waits for the PUBACK and disconnects.
seed: battery

fleets:
  - kind: simulated
    prefix: battery
    count: 100
    intervalMs: 5000
    sleeps: true

# Readings from the outage are kept, and sent at the first wake after it.
phases:
  - { name: normal, durationS: 30 }
  - { name: outage, durationS: 15, network: { state: cut } }
  - { name: recovery, durationS: 15 }
