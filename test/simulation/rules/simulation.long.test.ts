import { expect, it } from 'vitest';
import { simulateRules } from './simulation.ts';

it.each([1])('alerts, switches and last words match the devices, seed %i', async (seed) => {
  expect((await simulateRules(seed)).report).toBeUndefined();
});
