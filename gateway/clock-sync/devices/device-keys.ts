import type { KeyObject } from 'node:crypto';
import { derivedPassword } from '../../../core/auth/index.ts';
import { timePacketKey } from '../../../core/clock-sync/mesh-time/index.ts';

const KEYS_MAX = 4_096;

/** Caches device keys, since deriving one takes three hashes. Only authenticated devices are cached, so forged names use no memory. */
export class DeviceKeys {
  readonly #siteKey: string;
  readonly #proven = new Map<string, KeyObject>();

  constructor(siteKey: string) {
    this.#siteKey = siteKey;
  }

  keyOf(device: string): KeyObject {
    return this.#proven.get(device) ?? timePacketKey(derivedPassword(this.#siteKey, 'device', device));
  }

  proved(device: string, key: KeyObject): void {
    if (this.#proven.has(device)) return;
    const [oldest] = this.#proven.keys();
    if (this.#proven.size >= KEYS_MAX && oldest !== undefined) this.#proven.delete(oldest);
    this.#proven.set(device, key);
  }
}
