# A load test for a small machine: 1,000 devices, each publishing once a second for a minute.
seed: thousand
brokers: [mqtt://127.0.0.1:1883, mqtt://127.0.0.1:1884]

# Devices start over ten seconds, with at most 50 concurrent handshakes.
rampUpMs: 10000
connectConcurrencyMax: 50

stop:
  afterS: 70

# The exit code is 1 if a reading is lost or p99 latency to the subscriber exceeds 500 ms.
budgets: { lossMax: 0, latencyP99MsMax: 500 }

fleets:
  - kind: simulated
    prefix: load
    count: 1000
    intervalMs: 1000
    metrics:
      temperature:
        kind: diurnal
        mean: 21
        amplitude: 3
        peakHour: 15
        # First-order autoregressive noise: sd is in degrees, timeS is the correlation time.
        noise: { sd: 0.1, timeS: 60 }
        room: { sd: 0.6, timeS: 900 }
        spreadSd: 0.5
      humidity:
        kind: coupled
        to: temperature
        mean: 45
        slope: -2.2
        noise: { sd: 0.4, timeS: 120 }
        min: 0
        max: 100
      # The room is occupied for a minute about every ten minutes; all its sensors detect it.
      presence: { kind: events, everyS: 600, durationS: 60, ofRoom: true, decimals: 0 }
