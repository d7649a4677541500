import { deviceKey } from '../../../core/protocol/index.ts';
import type { ReadingKey } from '../accounting/index.ts';

/** Readings on their way to the disk. One message may bring ten thousand of one device, so that none is searched for. */
export class InFlight {
  /** By device, then by its life, then by number: when each is on the disk. */
  readonly #devices = new Map<string, Map<string, Map<number, Promise<void>>>>();

  /** When the reading is on the disk; undefined when it is not on its way there. */
  find({ site, device, boot, seq }: ReadingKey): Promise<void> | undefined {
    return this.#devices.get(deviceKey(site, device))?.get(boot)?.get(seq);
  }

  add({ site, device, boot, seq }: ReadingKey, isDurable: Promise<void>): void {
    const key = deviceKey(site, device);
    const lives = this.#devices.get(key);
    const numbers = lives?.get(boot);
    if (numbers !== undefined) numbers.set(seq, isDurable);
    else if (lives !== undefined) lives.set(boot, new Map([[seq, isDurable]]));
    else this.#devices.set(key, new Map([[boot, new Map([[seq, isDurable]])]]));
  }

  delete({ site, device, boot, seq }: ReadingKey): void {
    const key = deviceKey(site, device);
    const lives = this.#devices.get(key);
    const numbers = lives?.get(boot);
    if (lives === undefined || numbers?.delete(seq) !== true || numbers.size > 0) return;
    lives.delete(boot);
    if (lives.size === 0) this.#devices.delete(key);
  }
}
