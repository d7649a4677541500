import { fnv1a } from '../core/protocol/fnv1a.ts';
import { withoutReleasedKind } from './automations.ts';
import { editConditionCopies, editConditions } from './conditions.ts';
import { editJson, editObject, type Stored } from './json.ts';
import { type KvMigration, migratedEntry } from './kv-migration.ts';

/*
 * Alert rules, their state and their history. Up to 0.7.0, whatever an earlier release could not evaluate was disguised so that it
 * matched nothing there, and sentences were stored beside facts. Up to 0.5.0, only the sentences were stored.
 */

const PREFIX = 'lattice/alerts/v1/';
/** A condition disguised as a comparison of a metric that no device has. A tab stands for a quote. */
const DISGUISED = /^"([^"]*)" == "needs (?:a newer Lattice|Lattice 0\.[457])"$/;
/** The `detail` of an alert whose `cause` has its values. */
const SEE_BREACHES = 'condition met';
/** The `detail` of an alert that ended without a recovery. */
const ENDS = new Map([
  ['is no longer watched', 'unwatched'],
  ['was put away', 'away'],
  ['has a new sensor', 'replaced'],
  ['had a reading that was deleted', 'deleted'],
  ['was reinstalled or restored', 'reinstalled'],
  ['is reporting within its new limit', 'newLimit'],
]);

function unwrapConditions(record: Stored): void {
  for (const key of ['when', 'until']) {
    const written = DISGUISED.exec(record[key])?.[1];
    if (written !== undefined) record[key] = written.replaceAll('\t', '"');
  }
}

/**
 * Reads a selector such as `freezer-*,!freezer-9,@Cold%20room,=type%3Dchest`, as old rules, old audit entries and a hub's records have
 * it. With terms, 0.7.0 put a `?` before each pattern. Throws if the text is damaged.
 */
export function selectorOfText(
  text: string,
): Record<'devices' | 'exclude' | 'locations', string[]> & { where?: string[] } {
  const parts = text.split(',');
  const marked = (mark: string): string[] => parts.flatMap((part) => (part.startsWith(mark) ? part.slice(1) : []));
  const where = marked('=').map(decodeURIComponent);
  return {
    devices: parts.filter((part) => !/^[!@=]/.test(part)).map((part) => part.replace(/^\?/, '')),
    exclude: marked('!'),
    locations: marked('@').map(decodeURIComponent),
    ...(where.length > 0 && { where }),
  };
}

/** 0.7.0 appended a silence's location and terms to its pattern, as in `fridge-*,@store%2007`. */
function migratedSilence<T extends { device?: string; location?: unknown; where?: unknown }>(silence: T): T {
  const isEncoded = (silence.location ?? silence.where) !== undefined && silence.device?.includes(',');
  return isEncoded ? { ...silence, device: silence.device?.split(',')[0] } : silence;
}

function editRule(rule: Stored): void {
  if (rule.selector === undefined) unwrapConditions(rule);
  if (rule.when !== undefined) editConditions(rule);
  if (rule.selector !== undefined) return;
  rule.selector = selectorOfText(rule.device);
  // Open "no data" alerts have this hash, and would end if it changed.
  rule.selection ??= fnv1a(rule.device);
  delete rule.device;
  // Up to 0.4.0, an acknowledgement lasted until the recovery.
  rule.ackForMs ??= 0;
  // 0.2.0 did not store when a silence began.
  rule.silences = rule.silences.map((each: Stored) => ({ ...migratedSilence(each), sinceMs: each.sinceMs ?? 0 }));
  rule.recurringSilences &&= rule.recurringSilences.map(migratedSilence);
}

function editEnd(end: Stored): void {
  if (ENDS.has(end.detail)) end.reason = ENDS.get(end.detail);
  delete end.detail;
}

/** The facts in a detail such as "pi-2 is down (broker-2 is unreachable). The gateways have lost their quorum". */
function nodeDownCause(detail: string, isSite: boolean): object {
  const faults = detail
    .split('. ')
    .slice(isSite ? 0 : 1)
    .map((text) =>
      text.includes('lost their quorum') ? 'quorum' : text.includes(' with one copy') ? 'single copy' : 'unsaved',
    );
  return isSite ? { faults } : { machine: detail.split(' ')[0], faults };
}

function editAlert(key: string, alert: Stored, when: string): void {
  const { detail, cause, end, closed } = alert;
  if (end) editEnd(end);
  // A leader of 0.6.0 left an outdated `closed` behind, and one of 0.5.0 replaced `detail` without touching `cause`.
  if (closed && !(end && closed.lastMs >= end.atMs)) delete alert.closed;
  if (detail === undefined) return;
  if (cause?.breaches) delete alert[detail === SEE_BREACHES ? 'detail' : 'cause'];
  else if (cause?.automation?.length) {
    cause.automation = cause.automation.map(withoutReleasedKind);
    delete alert.detail;
  } else if (/^\s*node\s+down\s*$/i.test(when)) alert.cause ??= nodeDownCause(detail, key.split('/')[0] === 'site');
}

function editBucket(bucket: Stored): void {
  unwrapConditions(bucket);
  editConditionCopies(bucket);
  for (const [key, alert] of bucket.alerts) editAlert(key, alert, bucket.when);
}

function editInbox({ observations }: Stored): void {
  for (const observation of observations)
    if (observation.level === 'gone') editEnd(observation);
    else if (observation.cause?.breaches) delete observation.detail;
}

/** An event without facts becomes a notice, which is shown as it was sent. */
function editEvent(event: Stored): void {
  const { notification: sent } = event;
  unwrapConditions(sent);
  editConditionCopies(sent);
  if (sent.facts === undefined) {
    const remaining = /; (\d+) still firing$/.exec(sent.summary)?.[1];
    sent.facts = { kind: 'notice', ...(remaining && { remaining: Number(remaining) }) };
  }
  sent.facts.automation &&= sent.facts.automation.map(withoutReleasedKind);
  if (event.isJoin) event.isTransient = true;
  delete event.isJoin;
}

/** A staff user's destination was hidden from the releases that did not check permissions. */
function editContact(contact: Stored): void {
  if (contact.staffSecret) Object.assign(contact, { secret: contact.staffSecret, isLimited: true });
  delete contact.staffSecret;
}

/** 0.5.0 derived a problem's id from its sentence, and stored no headline. */
function editProblem(told: Stored): void {
  if (told.headline === undefined && typeof told.text === 'string')
    Object.assign(told, { headline: told.text, isUnidentified: true });
  delete told.isIdentified;
}

export const ALERT_MIGRATIONS: readonly KvMigration[] = [
  { keys: `${PREFIX}rules/`, migrate: editJson(editRule) },
  { keys: `${PREFIX}state/`, migrate: editJson(editBucket) },
  { keys: `${PREFIX}inbox/`, migrate: editJson(editInbox) },
  { keys: `${PREFIX}events/`, migrate: editJson(editEvent) },
  { keys: `${PREFIX}contacts/`, migrate: editJson(editContact) },
  { keys: `${PREFIX}problems/told/`, migrate: editJson(editProblem) },
];

/** `alerts.json` has a gateway's own copy of the records, and after a partition also the copy from which its changes began. */
export function migratedAlertsFile<T>(saved: T): T {
  const migrated = (entry: Stored) => migratedEntry(ALERT_MIGRATIONS, entry, () => undefined) ?? [];
  return editObject(saved, (file) => {
    for (const list of ['records', 'base']) file[list] &&= file[list].flatMap(migrated);
  });
}

/** Reads the details of an audit entry about alerts in today's form. The signed log itself cannot be rewritten. */
export function migratedAuditDetails<T>(act: string, logged: T): T {
  if (!act.startsWith('alert.')) return logged;
  return editObject(logged, (details) => {
    unwrapConditions(details);
    editConditionCopies(details);
    if (act === 'alert.add' && details.device !== undefined) {
      Object.assign(details, selectorOfText(details.device));
      delete details.device;
    }
    Object.assign(details, migratedSilence(details));
    // A user with a scope ended the silence of a whole location as that of the device `*,@LOCATION`.
    const places = act === 'alert.unsilence' && details.devices?.filter((each: string) => each.startsWith('*,@'));
    if (!places?.length) return;
    details.locations = places.map((each: string) => decodeURIComponent(each.slice('*,@'.length)));
    details.devices = details.devices.filter((each: string) => !places.includes(each));
  });
}
