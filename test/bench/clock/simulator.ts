import { busyWorld } from '../../simulation/world/busy-world.ts';
import { figureOf, type OwnFigure } from '../tell.ts';

const EVENTS_PER_SECOND_MIN = 200_000;

/** Throughput of the virtual-time simulator, per second of CPU time. */
export function simulatorFigure(): OwnFigure {
  const world = busyWorld();
  const before = process.cpuUsage();
  world.runUntil(10_000);
  const { user, system } = process.cpuUsage(before);
  const rate = Math.round((world.events / (user + system)) * 1e6);
  return figureOf('simulator', rate, 'events/s', `> ${EVENTS_PER_SECOND_MIN}`, rate > EVENTS_PER_SECOND_MIN);
}
