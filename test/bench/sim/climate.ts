import { defineDevice } from 'lattice-mesh';

/** The built-in climate sensor, as a user would model it: the same metrics, so the messages have the same size. */
export default defineDevice({
  metrics: {
    temperature: { unit: '°C', decimals: 2 },
    humidity: { unit: '%', decimals: 2 },
    co2: { unit: 'ppm', decimals: 0 },
    battery: { unit: '%', decimals: 1 },
  },
  start({ clock, random }) {
    const offset = random.normal(0, 0.4);
    let [room, co2, battery] = [0, 650, random.between(60, 100)];
    return {
      step(elapsedMs) {
        const minutes = elapsedMs / 60_000;
        room = room * Math.exp(-minutes / 15) + random.normal(0, 0.18 * Math.sqrt(minutes));
        co2 = Math.min(1_800, Math.max(410, co2 + random.normal(0, 12 * Math.sqrt(minutes))));
        battery = Math.max(0, battery - minutes / 3_000);
      },
      read() {
        const warmth = 2 * Math.cos(((clock.hour() - 15) * Math.PI) / 12) + offset + room;
        return {
          temperature: random.normal(21.5 + warmth, 0.08),
          humidity: random.normal(45 - 2.2 * warmth, 0.3),
          co2,
          battery,
        };
      },
    };
  },
});
