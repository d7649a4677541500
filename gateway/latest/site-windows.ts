import { LatticeError } from '../../core/base/errors/index.ts';
import { type Clock, delay } from '../../core/base/time/index.ts';
import type { Traits } from '../../core/history/index.ts';
import { guessedKindOf, isRising } from '../../core/protocol/index.ts';
import { isErrorValue, mayBeErrorValue, measuredBy } from '../devices/registry/error-values.ts';
import type { DeviceEntry } from '../devices/registry/index.ts';
import { isEvent, own, quantityOf, sendsOnChange } from '../devices/registry/quantity.ts';
import { factsOf, openSource } from '../history/index.ts';
import type { WindowsOptions } from '../metrics/index.ts';
import type { Volatility } from '../outputs/index.ts';

/* Connects the windows to what a site knows of its metrics, and to its store. */

const SETTLE = { pollMs: 100, polls: 100 };

export function windowTraits(field: string, entry: DeviceEntry | undefined): Traits {
  const [value, quantity, measured] = [own(entry?.metrics, field), quantityOf(field, entry), measuredBy(field, entry)];
  const { unit, kind = guessedKindOf(field, unit) } = factsOf(field, entry, own(entry?.settings, field));
  const isState = typeof value === 'boolean' || typeof value === 'string' || own(entry?.roles, field) === 'state';
  const counts = isEvent(entry, field) ? 'occurrences' : !isState && (quantity || unit) ? 'readings' : 'starts';
  return {
    counts,
    isHeld: isState || counts === 'occurrences' || sendsOnChange(entry?.input),
    isCounter: isRising(kind),
    convert: quantity?.convert,
    isError:
      measured && ((each, trusted) => mayBeErrorValue(measured, each) && isErrorValue(measured, each, each, trusted)),
  };
}

interface Pipeline {
  buffer: { readonly end: number; fault: unknown; refusal: unknown; sync(): Promise<void> };
  replicator: { readonly position: number; readonly isStoreUp: boolean };
}

/** The store's readings. The connection opens with the first refill. */
export function storedHistory(
  access: Parameters<typeof openSource>[0] & { clock: Clock },
  { buffer, replicator }: Pipeline,
  volatility?: Pick<Volatility, 'current'>,
): WindowsOptions['history'] & { close(): void } {
  let opened: ReturnType<typeof openSource> | undefined;
  const closed = new AbortController();
  return {
    async settled() {
      await buffer.sync();
      // Readings that the disk refuses exist only in the running windows, so a refill would lose them.
      if (buffer.fault ?? buffer.refusal) throw buffer.fault ?? buffer.refusal;
      const { end } = buffer;
      // VictoriaMetrics confirms a write only after its flush, and queries miss the newest ones, also those of a shard's former owner.
      if (volatility) await delay(access.clock, (await volatility.current(closed.signal)).flushMs, closed.signal);
      for (let polls = 0; replicator.position < end; polls++) {
        if (polls === SETTLE.polls || !replicator.isStoreUp)
          throw new LatticeError('STORE_UNREACHABLE', 'The store is behind.');
        await delay(access.clock, SETTLE.pollMs);
      }
    },
    rows(device, field, fromMs, toMs) {
      opened ??= openSource(access);
      return opened.source.rows({ device, fields: [field, `${field}_text`], fromMs, toMs });
    },
    close() {
      closed.abort();
      for (const reader of opened?.readers ?? []) reader.close();
    },
  };
}
