import type { SiteKeyRing } from '../../../../core/auth/index.ts';
import { contactsOf, hasNoRecipient } from '../../../../core/protocol/alerts/alert-selection.ts';
import { decryptDestinations } from '../../notifications/index.ts';
import { isAboutSites, isSelected, isSilenced, keyOf, type NoDataCause, type Rule } from '../core/index.ts';
import type { Directory } from '../state/directory.ts';
import type { Mirror } from '../state/mirror.ts';

/**
 * A destination is spared a "no data" notification if a `silent` rule will notify it about the same device. That rule's duration must be
 * within this limit, or within the device's silence timeout, so that a dead sensor is not reported too late.
 */
const SILENT_FOR_MS_MAX = 3_600_000;

/** The metric of an alert, and whether its device still reports the others. */
interface Missing {
  metric?: string | undefined;
  isPartial?: boolean | undefined;
}

interface Sources {
  mirror: Mirror;
  directory: Directory;
  keys: SiteKeyRing;
  notifications: { contacts: { siteContact: string | undefined } };
}

/** Keeps several rules from notifying one destination about the same dead device. It caches addresses, so create one per evaluation. */
export class Recipients {
  readonly #sources: Sources;
  readonly #nowMs: number;
  readonly #addresses = new Map<Rule, string[]>();

  constructor(sources: Sources, nowMs: number) {
    [this.#sources, this.#nowMs] = [sources, nowMs];
  }

  /** A bit mask over `targetsOf(rule, 0)`: the targets that another rule already notifies about this device's or site's missing data. */
  alreadyTold(rule: Rule, device: string, cause: NoDataCause, limitMs: number, about: Missing = {}): number {
    const { mirror, directory } = this.#sources;
    const metrics = about.isPartial
      ? [about.metric]
      : [undefined, ...Object.keys(directory.entryOf(device)?.metrics ?? {})];
    const told = [...mirror.rules.values()].flatMap((other) => {
      if (other === rule || isAboutSites(other.when) !== isAboutSites(rule.when)) return [];
      const alerts = mirror.alertsOf(other);
      const isSilent = ['silent', 'site silent'].includes(other.condition.kind);
      if (isSilent ? cause === 'late' || about.isPartial : alerts.size === 0) return [];
      const alert = isSilent
        ? alerts.get(device)
        : metrics
            .map((metric) => alerts.get(keyOf({ device, metric, isMissing: true })))
            // A message about another metric has not said that the device is silent.
            .filter((each, at) => each?.noData?.isPartial === undefined || metrics[at] === about.metric)
            .find((each) => each?.noData && !['moved', 'replaced', 'unset', 'unread'].includes(each.noData.cause));
      const willFire = isSilent
        ? other.forMs <= Math.max(SILENT_FOR_MS_MAX, limitMs) && isSelected(other.selector, device, directory)
        : alert !== undefined;
      const tells = alert?.phase === 'firing' ? !alert.isMuted : willFire && !isSilenced(other, device, this.#nowMs);
      return tells ? this.#addressesOf(other).filter((_, at) => !((alert?.noData?.skipped ?? 0) & (1 << at))) : [];
    });
    return this.#addressesOf(rule).reduce((bits, address, at) => bits | (Number(told.includes(address)) << at), 0);
  }

  #addressesOf(rule: Rule): string[] {
    const { mirror, keys, notifications } = this.#sources;
    return this.#addresses.getOrInsertComputed(rule, () => {
      const addresses = (secret = '') => decryptDestinations(secret, keys).map((each) => JSON.stringify(each));
      const names = hasNoRecipient(rule) ? [notifications.contacts.siteContact ?? ''] : contactsOf(rule, 0);
      const contacts = names.map((name) => mirror.contacts.get(name));
      try {
        // Uses the rule's name as the address of its MQTT topic and staff contacts, so that they never match another rule's targets. Each
        // rule has its own topic, and staff may not be allowed to see the other rule.
        return [
          rule.name,
          ...addresses(rule.secret),
          ...contacts.flatMap((each) => (!each || each.isLimited ? rule.name : addresses(each.secret))),
        ];
      } catch {
        // The addresses could not be decrypted. An empty list matches no other rule's, so no notification is suppressed as a duplicate.
        return [];
      }
    });
  }
}
