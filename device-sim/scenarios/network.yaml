# 100 devices on two brokers, with network impairment in phases. Impairment happens inside the simulator and needs
# no privileges. Devices buffer readings and resend them after failover: none may be lost.
seed: network
brokers: [mqtt://127.0.0.1:1883, mqtt://127.0.0.1:1884]

# The summary has a line per phase; a reading counts in the phase in which it was generated.
phases:
  - { name: calm, durationS: 10 }
  # 80 to 120 ms of one-way latency, and 50 kB/s shared by all devices.
  - { name: slow, durationS: 10, network: { delayMs: 80, jitterMs: 40, bytesPerSecondMax: 50000 } }
  # Traffic stalls, but connections stay open.
  - { name: stalled, durationS: 5, network: { state: stalled } }
  # The first broker is unreachable: its devices fail over to the second with readings in flight.
  - { name: one broker, durationS: 10, network: { state: cut, broker: 0 } }
  - { name: cut, durationS: 5, network: { state: cut } }
  - { name: after, durationS: 10 }

# The exit code is 1 if a budget is exceeded.
budgets:
  lossMax: 0
  latencyP99MsMax: 15000

fleets:
  - kind: simulated
    prefix: roaming
    count: 100
    intervalMs: 1000
