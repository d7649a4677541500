import { repeat } from '../../../core/base/time/index.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import type { Collection } from '../../collections/index.ts';
import { defineFeature, type Finding } from '../../wiring/index.ts';

const CHECK_MS = 60_000;
/** A collection that was intact is read again only once in this many checks. */
const INTACT_EVERY = 60;
const NAMED_MAX = 10;

/** Reports the records that the collections skip because they cannot be read. */
export const recordCheck = defineFeature({
  name: 'record-check',
  needs: ['collections'],
  start({ clock, collections }) {
    const found = new Map<Collection, Finding[]>();
    let checks = 0;
    const timer = repeat(clock, CHECK_MS, async () => {
      const isFull = checks++ % INTACT_EVERY === 0;
      for (const each of collections.all.filter((one) => isFull || found.get(one)?.length !== 0)) {
        // Ignores a failed read, since an unreachable KV store is reported elsewhere.
        const read = await each.read({ consistency: 'serializable' }).catch(() => undefined);
        if (read === undefined) return;
        const findings = read.damaged
          .slice(0, NAMED_MAX)
          .map((id) => findingOf('RECORD_UNREADABLE', { aspect: 'record', collection: each.declaration.name, id }));
        found.set(each, findings);
      }
    });
    return { findings: () => [...found.values()].flat(), stop: () => timer.cancel() };
  },
});
