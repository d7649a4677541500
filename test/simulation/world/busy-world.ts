import { World } from './index.ts';

/** Five machines that each send five messages per millisecond. */
export function busyWorld(): World<string, string> {
  const world = new World<string, string>({ seed: 'speed' });
  for (let each = 0; each < 5; each++) {
    world.add((machine) => {
      machine.setTimer(1, 0);
      return {
        onEvent(event) {
          if (event.type !== 'timer') return;
          machine.setTimer(1, 0);
          for (let to = 1; to <= 5; to++) machine.send(to, 'tick');
        },
      };
    });
  }
  return world;
}
