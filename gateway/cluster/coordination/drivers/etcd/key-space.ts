import type { IEvent, IKeyValue } from 'etcd3';
import { LatticeError } from '../../../../../core/base/errors/index.ts';
import type { KeyRange, KeyValue, WatchEvent } from '../../../../../core/protocol/kv-store.ts';

/** An etcd key range [key, range_end) in byte order; a single key without range_end. */
export interface EtcdRange {
  key: Buffer;
  range_end?: Buffer;
}

/** Maps our keys into etcd's key space under a prefix. No range extends beyond the prefix. */
export class KeySpace {
  readonly #prefix: string;

  constructor(prefix: string) {
    this.#prefix = prefix;
  }

  /** Throws COORDINATION_REJECTED for the empty key, as etcd does for its own. */
  key(key: string): Buffer {
    if (key === '') throw new LatticeError('COORDINATION_REJECTED', 'A key must not be empty.');
    return this.#bytes(key);
  }

  range(range: KeyRange): EtcdRange {
    if ('key' in range) return { key: this.key(range.key) };
    if ('prefix' in range) {
      const key = this.#bytes(range.prefix);
      return { key, range_end: endOfPrefix(key) };
    }
    return { key: this.#bytes(range.from), range_end: this.#bytes(range.to) };
  }

  keyValue(kv: IKeyValue): KeyValue {
    return {
      key: this.#ours(kv.key),
      value: kv.value.toString(),
      createRevision: Number(kv.create_revision),
      modRevision: Number(kv.mod_revision),
      version: Number(kv.version),
      leaseId: fromEtcdLease(kv.lease),
    };
  }

  event(event: IEvent): WatchEvent {
    const previous = event.prev_kv ? { previous: this.keyValue(event.prev_kv) } : {};
    return event.type === 'Delete'
      ? { type: 'delete', key: this.#ours(event.kv.key), revision: Number(event.kv.mod_revision), ...previous }
      : { type: 'put', keyValue: this.keyValue(event.kv), ...previous };
  }

  #bytes(key: string): Buffer {
    return encodeText(this.#prefix + key);
  }

  #ours(key: Buffer): string {
    return key.toString().slice(this.#prefix.length);
  }
}

/** Encodes as UTF-8. Throws COORDINATION_REJECTED for an unpaired surrogate, which would not round-trip. */
export function encodeText(text: string): Buffer {
  if (!text.isWellFormed()) {
    throw new LatticeError('COORDINATION_REJECTED', 'The text contains an unpaired surrogate.');
  }
  return Buffer.from(text);
}

/**
 * The exclusive end of a prefix range: the prefix with its last byte incremented. This cannot overflow, since UTF-8 has no byte
 * 0xff.
 */
function endOfPrefix(prefix: Buffer): Buffer {
  const end = Buffer.from(prefix);
  end[end.length - 1] = end.at(-1)! + 1;
  return end;
}

/** etcd's lease ids are int64, with 0 for none. */
export function fromEtcdLease(lease: string): string {
  return lease === '0' ? '' : lease;
}

const INT64_MAX = 2n ** 63n - 1n;

/** Throws LEASE_NOT_FOUND if the id is not a valid etcd lease id. */
export function toEtcdLease(leaseId: string): string {
  if (!/^[1-9]\d{0,18}$/.test(leaseId) || BigInt(leaseId) > INT64_MAX) {
    throw new LatticeError('LEASE_NOT_FOUND', `There is no lease '${leaseId}'.`);
  }
  return leaseId;
}
