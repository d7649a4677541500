import { expect } from 'vitest';
import type { DeliveryCounts } from '../../core/protocol/index.ts';
import type { CountingDevices } from '../support/counting-devices.ts';
import { NO_READINGS } from '../support/delivery-status.ts';
import { eventually } from '../support/eventually.ts';
import type { TestMesh } from '../support/mesh.ts';
import { statusOf } from '../support/mesh-faults.ts';

/** Retries `check` until it passes. Polls slowly, since each check may read many points. */
export function settled<T>(check: () => Promise<T>): Promise<T> {
  return eventually(check, 60_000, 400);
}

/** Every reading that was sent is in the store once, with a timestamp within a second of its publication. */
export async function expectStoredOnce(devices: CountingDevices): Promise<void> {
  expect(devices.sent.length).toBeGreaterThan(0);
  const { stored, twice, mistimed } = await settled(async () => {
    const result = await devices.compare();
    expect(result.missing.length, `missing from ${devices.prefix}`).toBe(0);
    return result;
  });
  expect({ stored, twice: twice.length, mistimed: mistimed.length }).toEqual({
    stored: devices.sent.length,
    twice: 0,
    mistimed: 0,
  });
}

/** A test's own running totals for a mesh. */
export class ExpectedCounts {
  readonly #counts = { ...NO_READINGS };

  add(outcomes: Partial<Omit<DeliveryCounts, 'received'>>): void {
    for (const [name, count] of Object.entries(outcomes)) {
      this.#counts[name as keyof DeliveryCounts] += count;
      if (name !== 'overwritten') this.#counts.received += count;
    }
  }

  /** Waits until `lattice status` has exactly these totals and this exit code. */
  expectStatus(mesh: TestMesh, code = 0): ReturnType<typeof statusOf> {
    return settled(async () => {
      const status = await statusOf(mesh);
      expect(status.delivery?.counts).toEqual(this.#counts);
      const storePoints = this.#counts.stored - this.#counts.overwritten;
      expect(status, JSON.stringify([status.account, status.delivery?.gaps])).toMatchObject({
        code,
        storePoints,
        storeLacks: 0,
      });
      return status;
    });
  }
}
