import { decodeJson } from '../../../../core/base/bytes/index.ts';
import { recordsSectionSchema } from '../../../../core/hub/records.ts';
import { SECTION } from '../../../../core/hub/sections.ts';
import { QUOTA_DEFAULTS } from '../../../../core/operations/hub.ts';
import type { Needs } from '../../../wiring/index.ts';
import type { Branch, Receiver, Sender } from '../receiver.ts';
import { TimeShare } from '../time-share.ts';
import { RecordStore } from './store.ts';

const SYNC_TIMEOUT_MS = 10_000;
const BYTES_PER_SERIES = 8_000;
const UNNAMED: Branch = { id: '-', installation: '-', others: [] };

export type RecordsReceiver = Receiver & { openDeletion?(from: Sender): string };

/**
 * Receives the alert history, rules, notes and prices that connected sites send. If it refuses them, the sending site reports a problem,
 * which `lattice status` shows on the hub.
 */
export function recordsReceiver({ clock, state: { shared } }: Needs<'state'>): RecordsReceiver {
  const share = new TimeShare(clock);
  const receiver: RecordsReceiver = {
    kind: SECTION.records,
    async receive(from, body) {
      const { site, quota, branch = UNNAMED } = from;
      const open = receiver.openDeletion?.bind(receiver, from);
      const bytesMax = BYTES_PER_SERIES * Math.max(quota.seriesMax ?? 0, QUOTA_DEFAULTS.seriesMax);
      const ack = await share.run(site, () => {
        const section = recordsSectionSchema.parse(decodeJson(body));
        return new RecordStore(shared, site).apply(branch, section, Math.floor(clock.wallMs()), bytesMax, open);
      });
      await shared.flushed(SYNC_TIMEOUT_MS);
      return ack;
    },
  };
  return receiver;
}
