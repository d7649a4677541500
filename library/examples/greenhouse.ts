// A greenhouse with a valve. The manual is docs/writing-a-device.md in the lattice-mesh package.
//   lattice sim greenhouse.ts --devices 10 --history 7d
//   lattice automation add water --device greenhouse-001 --when 'moisture < 40' --until 'moisture > 55' --switch greenhouse-001
import { defineDevice } from 'lattice-mesh';

export default defineDevice({
  // What `read` returns. A metric is a number, unless its kind is 'state' (a boolean), 'text', or 'event' (see `emit`).
  metrics: {
    moisture: { unit: '%', decimals: 1 },
    water: { unit: 'L', kind: 'counter', decimals: 1 },
    visit: { kind: 'event' },
  },
  // lattice shadow set greenhouse-001 litresPerMinute 10
  settings: { intervalMs: 60_000, litresPerMinute: 6 },
  // Runs once per device. Use `clock` and `random` instead of Date and Math.random, so that history and seeds work.
  start({ isSimulated, clock, random, settings, emit }) {
    if (!isSimulated) throw new Error('Return a `read` and `switches` for your hardware here.');
    let [moisture, water, isOpen, wasMorning] = [random.between(45, 60), 0, false, true];
    const pour = (litres: number) => {
      water += litres;
      moisture = Math.min(100, moisture + litres / 4);
    };
    return {
      // The physics, called before each reading and command. The bed dries, and the gardener waters it at six if it needs it.
      step(elapsedMs) {
        moisture *= 0.85 ** (elapsedMs / 86_400_000);
        const isMorning = Math.floor(clock.hour()) === 6;
        // An event is sent at once, and notifies each time: lattice alert add visit --when 'visit == gardener'
        if (isMorning && !wasMorning) emit('visit', 'gardener');
        wasMorning = isMorning;
        const isWatered = isOpen || (isMorning && moisture < 45);
        if (isWatered) pour((settings.litresPerMinute * elapsedMs) / 60_000);
      },
      read: () => ({ moisture: random.normal(moisture, 0.2), water }),
      // Automations and the console switch these. Each reading includes their state.
      switches: { valve: (isOn) => (isOpen = isOn) },
      // lattice device call greenhouse-001 flush '{"litres":5}'
      methods: { flush: ({ litres }: { litres: number }) => pour(litres > 0 ? Number(litres) : 1) },
    };
  },
});
