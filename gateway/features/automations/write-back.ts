import { automationSchema } from '../../../core/protocol/automations/automations.ts';
import { placeOf, refuseMasked, writeBack } from '../../api/write-back.ts';
import type { AutomationService } from './service.ts';

/** A webhook as `actionText` shows it: by its format and domain. */
const MASKED = /^webhook [^\s:]+ \S+$/;

/** Converts an automation from the form in which it is read to the form in which it is written. */
export const automationWriteBack = (automations: () => AutomationService) =>
  writeBack({
    view: automationSchema,
    stored: async ({ name = '' }) => (await automations().stored(name))?.view,
    async bodyOf(body, record) {
      const { view, written } = (await automations().stored(record.name ?? '')) ?? {};
      const actions = (key: 'onEnter' | 'onLeave'): string[] | undefined =>
        record[key]?.map((text, place, all) => {
          if (!MASKED.test(text)) return text;
          const at = placeOf(all, place, view?.[key]);
          return written && at !== undefined ? written(key, at) : refuseMasked(key, 'Write `webhook URL`.');
        });
      // A revision means nothing on another site, where the listed limits cannot have been typed either.
      const stored = !view && { storedUnits: true };
      const isDefault = record.hasDefaultStale && record.staleMs === (view?.hasDefaultStale ? view : record).staleMs;
      return {
        ...body,
        ...stored,
        ...(isDefault && { staleMs: undefined }),
        revision: undefined,
        onEnter: actions('onEnter'),
        onLeave: actions('onLeave'),
      };
    },
  });
