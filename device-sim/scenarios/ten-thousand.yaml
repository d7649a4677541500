# 10,000 devices in one process, a reading each every 10 s. A broker takes 5,000 connections (`limits.connectionsMax`), its gateways
# among them, so this needs three: `lattice up --brokers 3 --no-demo`.
# Measured with the mesh on the same two cores: 406 MB, all connected after 80 s, and none of 105,000 readings lost.
seed: ten-thousand

# Each connection is an account that is checked, and what a device is goes to every broker: this is the hard part.
rampUpMs: 60000

phases:
  - { name: coming up, durationS: 75 }
  - { name: steady, durationS: 60 }

budgets: { lossMax: 0 }

fleets:
  - kind: simulated
    prefix: load
    count: 10000
    intervalMs: 10000
