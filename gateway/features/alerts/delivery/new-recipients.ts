import { locationKey, matchesPattern } from '../../../../core/protocol/index.ts';
import { contactTarget, eventId, type NewEvent, type Notifications } from '../../notifications/index.ts';
import { notificationOf, subjectOf, transition } from '../core/index.ts';
import type { Directory } from '../state/directory.ts';
import type { Mirror } from '../state/mirror.ts';

type Sources = { site: string; mirror: Mirror; directory: Directory; notifications: Pick<Notifications, 'contacts'> };

/** Repeats a device's alarms to the people who have become responsible for it, because it has left the location `from`. */
export function alarmsAfterMove(sources: Sources, device: string, from: string | undefined, nowMs: number): NewEvent[] {
  const { site, mirror, directory: names, notifications } = sources;
  const told = notifications.contacts.scoped().flatMap(({ name, scope }) => {
    const wasThere = scope?.locations.some((each) => locationKey(each) === locationKey(from ?? ''));
    return wasThere || scope?.devices.some((pattern) => matchesPattern(pattern, device)) ? contactTarget(name) : [];
  });
  return [...mirror.rules.values()].flatMap((rule) =>
    [...(rule.notifiesScopes ? mirror.alertsOf(rule) : [])].flatMap(([key, alert]) => {
      if (subjectOf(key).device !== device || alert.phase !== 'firing' || alert.end || alert.isMuted) return [];
      const id = eventId(rule.id, [key, nowMs]);
      const notification = notificationOf(rule, transition('firing', nowMs, [[key, alert]]), { id, site, names });
      const event = notifications.contacts.routed({
        notification,
        isSilenced: false,
        isReminder: true,
        targets: ['scopes'],
      });
      const targets = event.targets.filter((target) => !told.includes(target));
      return targets.length > 0 ? { ...event, targets } : [];
    }),
  );
}
