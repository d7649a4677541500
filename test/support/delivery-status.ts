import type { DeliveryCounts, DeliveryStatus, OriginDelivery } from '../../core/protocol/index.ts';

export const NO_READINGS: DeliveryCounts = {
  received: 0,
  stored: 0,
  queued: 0,
  duplicates: 0,
  rejected: 0,
  dropped: 0,
  overwritten: 0,
};

/** A gateway's view of a site with one broker. */
export function deliveryStatus(counts: Partial<DeliveryCounts>, state: OriginDelivery['state'] = 'up'): DeliveryStatus {
  const origin = { broker: 'broker-1', incarnation: 'a', state, counts: { ...NO_READINGS, ...counts } };
  return { origins: [origin], devices: [], gaps: [], replayed: 0 };
}

/** A lost journal, and a device whose payload put markup and a terminal escape into the reason. */
export const LOSSY_DELIVERY: DeliveryStatus = {
  ...deliveryStatus({ received: 65, stored: 10, queued: 1, duplicates: 2, rejected: 49, dropped: 3 }, 'lost'),
  devices: [
    {
      site: 'home',
      device: 'porch',
      outcome: 'rejected',
      code: 'READING_NOT_JSON',
      reason: '<b>\x1b[2J',
      count: 49,
      lastMs: 1,
    },
  ],
  gaps: [
    {
      id: 'a',
      node: 'broker-1',
      cause: 'JOURNAL_LOST',
      count: null,
      fromMs: 1,
      toMs: 2,
      devices: [],
      acknowledged: false,
    },
  ],
};
