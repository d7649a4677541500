// lattice sim greenhouse.ts --devices 10 --history 7d
import { defineDevice } from 'lattice-mesh';

export default defineDevice({
  metrics: { moisture: { unit: '%', decimals: 1 }, water: { unit: 'L', kind: 'counter', decimals: 1 } },
  settings: { intervalMs: 60_000, litresPerMinute: 6 },
  start({ random, settings }) {
    let [moisture, water, isOpen] = [random.between(40, 60), 0, false];
    return {
      step(elapsedMs) {
        const litres = isOpen ? (settings.litresPerMinute * elapsedMs) / 60_000 : 0;
        water += litres;
        moisture = Math.min(100, moisture * 0.9 ** (elapsedMs / 86_400_000) + litres / 4);
      },
      read: () => ({ moisture: random.normal(moisture, 0.2), water }),
      switches: {
        valve(isOn) {
          isOpen = isOn;
        },
      },
    };
  },
});
