import type { AutomationFault } from '../automations/automation-facts.ts';
import type { Finding, Subject } from '../status/finding.ts';

/** A problem's subject and values together. A value overrides the subject's entry of the same name. */
type Facts = Readonly<Record<string, string | number>>;
/** What is wrong, and optionally details or advice. The notice of a problem's end repeats only the first. */
export type ProblemText = [headline: string, detail?: string | undefined];
type Wording = string | ((facts: Facts) => string | ProblemText);

const text = (fact: Facts[string] | undefined): string | undefined => (fact ? String(fact) : undefined);

const damagedFile: Wording = ({ part }) => [`A file on ${part} was damaged, and some data is lost.`, 'Check its disk.'];
const notBack = (count: unknown): string => `${count} ${count === 1 ? 'device has' : 'devices have'} not come back`;

const BY_CODE: Record<string, Wording> = {
  NODE_DOWN: ({ part }) => `${part} is off or cannot be reached.`,
  VERSION_MISMATCH: ({ node }) => [
    `${node} runs an older version of Lattice, so it is cut off from the upgraded nodes.`,
    `Upgrade ${node}.`,
  ],
  NO_SHARD_OWNER: 'Some devices are neither recorded nor watched.',
  BROKER_DRAINING: 'Devices cannot connect: every node is drained for maintenance.',
  FLOATING_ADDRESS: ({ address }) =>
    address
      ? `The site's shared address ${address} is no longer on its network, so devices cannot use it.`
      : "Devices cannot rely on the site's shared address.",
  COORDINATION_MEMBER_DOWN: ({ driver, member }) => `The ${driver} member ${member} is down or cut off.`,
  CLOCK_WRONG: ({ part }) => `The clock of ${part} seems wrong, so readings may get wrong times.`,
  SETTINGS_NOT_LOADED: ({ part }) => [
    `${part} is waiting for the site's settings from the other nodes.`,
    "Start or remove them. Readings wait in the brokers' journals.",
  ],
  TRANSACTION_IN_DOUBT: ({ transaction, sites }) =>
    `Transaction ${transaction} across ${sites} is still in doubt, so its devices' settings are locked.`,
  JOB_FAILING: ({ job }) => [`Routine maintenance (${job}) keeps failing.`, 'See System in the console.'],

  DISK_FILLING: ({ part, forecast }) => [
    `The disk of ${part} will be ${forecast}.`,
    'Shorten the retention under Settings, or free some space.',
  ],
  DISK_FULL: ({ part }) => [`The disk of ${part} is full, so it cannot save readings.`, 'Free some space.'],
  DISK_FAILED: ({ part }) => [
    `The disk of ${part} is read-only or failing, so it cannot save readings.`,
    'Check or replace it.',
  ],
  STORE_DOWN: 'The database is unavailable, so new readings are missing from the history.',
  STORE_LACKS: 'Readings that were recorded are missing from the history.',
  HISTORY_LOST: () => ['A damaged file has cost a part of the history.', 'Check the disk.'],
  SINGLE_COPY: ({ part }) => `${part} has no second copy of new readings.`,
  COPY_AWAITED: ({ part }) => `${part} refuses devices until a second node can keep a copy.`,
  JOURNAL_UNREAD: ({ part }) => `Readings that arrive at ${part} are not being processed.`,
  FEED_JOURNAL_LOST: ({ part }) => `Readings that ${part} held may be lost.`,
  FEED_BACKLOG: ({ count, age, device }) => [
    `${count} messages wait for a gateway, the oldest for ${age}${device ? `; the busiest device is ${device}` : ''}.`,
    'Their alerts are delayed.',
  ],
  LINK_STALLED: ({ to, age }) => [
    `Messages have not reached ${to} for ${age}, although it is online.`,
    'Commands to its devices are delayed.',
  ],
  READINGS_MISSING: 'Some readings that devices sent have not arrived.',
  READINGS_LOST: 'Some readings were lost.',
  READINGS_REJECTED: ({ count, device = count ? 'Further devices' : 'A device', cause }) =>
    `${device} sent readings that could not be recorded${cause === 'READING_STAMP_FUTURE' ? ', because its clock is ahead' : ''}.`,
  READINGS_MISTIMED: ({ count, cause }) => [
    `The clock was corrected; up to ${count} readings are still being moved to their true time.`,
    text(cause),
  ],

  POLL_FAILED: ({ device, cause }) => `${device}: ${cause}`,
  INPUT_FAILED: ({ device, input, cause }) => `${device}, input ${input}: ${cause}`,
  DEVICE_CLOCK_WRONG: ({ label, offset }) =>
    `The clock of ${label} is ${offset} slow, so its readings are stored at the wrong time.`,
  DEVICE_REFUSED: ({ name, effect }) => [
    `The new device ${name} ${effect}, because the site has too many devices.`,
    'Remove unused ones.',
  ],
  DEVICE_NAME_SHARED: ({ name, source, storedAs, until }) => [
    `Two devices are named ${name}.`,
    `The readings from ${source} are stored as ${storedAs}.${until ? ` Those before ${until} are under ${name}.` : ''}`,
  ],
  CERTIFICATE_EXPIRING: ({ count, expired, names, date }) => [
    count === 1
      ? `The client certificate of ${names} ${expired ? 'expired' : 'expires'} on ${date}.`
      : `The client certificates of ${count} devices need renewing; the first ${expired ? 'expired' : 'expires'} on ${date}: ${names}.`,
    count !== 1 && expired ? `${expired} can no longer log in.` : 'A device cannot log in with an expired one.',
  ],
  DENY_INCOMPLETE: ({ user, filter }) =>
    `The user ${user} is denied ${filter} over MQTT, but can still read its devices in the console and over HTTP.`,
  PROGRAM_MISSING: ({ program, profile, deployment }) => [
    `The site does not have the program ${program} of the ${profile ? `profile ${profile}` : `deployment ${deployment}`}.`,
    'No further Pi gets it.',
  ],
  ROLLOUT_HALTED: ({ rollout, updated, devices, failed, cause }) => [
    `The rollout ${rollout} is halted (${updated} of ${devices} updated, ${failed} failed).`,
    text(cause),
  ],

  ALERT_NO_DATA: ({ label, state, from, others, alert }) => [
    `The alert rule ${label} ${state === 'flapping' ? 'has gaps in the data' : state === 'unset' ? 'lacks an attribute' : state === 'unread' ? 'does not read a value' : 'has no data'}${from ? ` ${state === 'unset' || state === 'unread' ? 'of' : 'from'} ${from}${others ? ` and ${others} more` : ''}` : ''}.`,
    `${alert}.`,
  ],
  ALERT_UNDELIVERED: ({ recipient, cause }) => `Notifications do not reach ${recipient}${cause ? `: ${cause}` : ''}.`,
  REPORT_NOT_SENT: ({ record, contact, cause }) => `The record of ${record} did not reach ${contact}: ${cause}`,
};

/** The problems whose code is not specific enough, since it has several meanings or is also the code of an error. */
const BY_ASPECT = {
  'one-way': ({ node, peers, host }) => [
    `${node} is running, but ${peers} cannot reach it at ${host}.`,
    'Check that address and the firewalls.',
  ],
  'address-removed': ({ from, count, preferred, labels }) => [
    `The site no longer has the address ${from}, and ${notBack(count)}.`,
    `Enter ${preferred} in any that used it: ${labels}.`,
  ],
  'address-lost': ({ from, count, labels }) => [
    `The site has lost its address ${from}, and ${notBack(count)}.`,
    `Check its network connection, and give it that address in the router. Missing: ${labels}.`,
  ],
  'address-changed': ({ from, to, count, preferred, labels }) => [
    `The site's address changed from ${from} to ${to}, and ${notBack(count)}.`,
    `Give the site its old address in the router, or enter ${preferred} in: ${labels}.`,
  ],
  coordination: ({ driver }) => `Changes cannot be saved: ${driver} is unavailable.`,
  'store-writes': ({ store }) => [`The database ${store} refuses readings.`, 'Check its login and settings.'],
  journal: ({ part }) => [`${part} cannot save readings.`, 'Check its disk.'],
  loss: ({ lost }) => `${lost}`,
  login: ({ account, cause }) => [`"${account}" cannot connect.`, text(cause)],
  oversized: ({ account, topic, bytes, bytesMax }) =>
    `A message of ${bytes} bytes from "${account}" on ${JSON.stringify(topic)} was dropped; the limit is ${bytesMax}.`,
  'unknown-login': ({ address, login }) => `The device at ${address} cannot connect: its ${login} has no account.`,
  setting: ({ setting }) => `The saved setting ${setting} is invalid and is ignored.`,
  record: ({ collection, id }) => `A saved ${collection} cannot be read${id && `: ${id}`}.`,
  scopes: ({ cause }) => ['The brokers were not sent which devices the users with a scope may see.', text(cause)],
  'more-names': ({ count }) => `${count} more devices share a name with another.`,
  'names-unsent': ({ cause }) => [
    'Live views may mix devices of one name, since the brokers were not sent their names.',
    text(cause),
  ],

  evaluation: ({ cause }) => `Alerts may be missed: ${cause}.`,
  heartbeat: ({ cause }) => ['Nobody would notice if the site went down.', `The heartbeat is refused: ${cause}.`],
  'site-contact': ({ contact }) => `Nobody hears of problems: the contact ${contact} does not exist.`,
  'contact-user': ({ contact }) => [
    `The contact ${contact} gets no alerts, because its user was removed.`,
    'Change it, or notify somebody else.',
  ],

  'backup-failed': ({ cause }) => `The scheduled backup failed, and is retried: ${cause}`,
  'backup-overdue': ({ part, host, minutes }) => `The backup on ${part} (${host}) is ${minutes} minutes overdue`,
  'backup-restored': () => [
    'Backups are paused since the restore.',
    'Unless the original still runs, resume them in the console',
  ],
  'backup-key':
    'Backups are paused since the site key was rotated, because the old recovery key would reveal the new site key.',
  'backup-sheet': () => [
    'The recovery sheet is out of date or was never printed, and no new backup can be restored without it.',
    'Print it under Backups in the console.',
  ],
  'backup-revocations': ({ places }) => [
    `Changes to logins could not be saved with the backups in ${places} for an hour, so a restore could bring back revoked ones.`,
    'Connect or check that drive or server.',
  ],
  'backup-damage': ({ places }) => [
    `Earlier backups in ${places} are damaged, unreadable or gone.`,
    'Check or replace that drive or server, then acknowledge this under Backups in the console.',
  ],

  'uplink-differs': ({ hours, from, to }) =>
    `The site and its hub have different readings in ${hours} h between ${from}Z and ${to}Z.`,
  'uplink-comparison': ({ cause }) => `The site cannot compare its readings with the hub's: ${cause}`,
  'uplink-missed': ({ count }) =>
    `${count} readings left the buffer before the hub had them, and have yet to be sent from the store.`,
  'uplink-rejected': ({ count, cause }) => `The hub has rejected ${count} readings, the last because ${cause}.`,
  'uplink-omitted': ({ count }) => `The hub does not list ${count} devices or alerts, which exceed a size limit.`,

  'hub-copy': ({ site }) => `A second copy of ${site} has called, and was refused.`,
  'hub-history': ({ site, cause }) => `The history of ${site} is not being updated: ${cause}`,
  'hub-deletion': ({ site, cause }) => `A deletion by ${site} waits until the hub can keep a copy: ${cause}`,
  'hub-undo': ({ deletion }) => `Undoing the deletion ${deletion} has not finished.`,
  'hub-grafana': ({ site, cause }) => `Grafana is behind for the site ${site}: ${cause}`,
  'hub-store': ({ cause }) => `Connected sites are keeping their readings: ${cause}`,
  'hub-rejected': ({ site, count, cause }) => `${count} readings of ${site} were rejected today: ${cause}.`,
  'hub-output': ({ store, cause }) => `Readings of connected sites wait for ${store}: ${cause}`,
  'hub-output-rejected': ({ count }) => `Extra outputs rejected ${count} readings of connected sites.`,
  'hub-output-queue': 'Extra outputs may lack readings of connected sites: their queue is damaged.',
} satisfies Record<string, Wording>;

export type Aspect = keyof typeof BY_ASPECT;

/** Words a problem for the site's owner. Undefined if it has no wording here, as for a code that only passes on an error. */
export function problemText(code: string, facts: Facts): ProblemText | undefined {
  const { aspect } = facts;
  const byCode = BY_CODE[code] ?? (code.endsWith('_DAMAGED') ? damagedFile : undefined);
  const wording = aspect === undefined ? byCode : (BY_ASPECT as Record<string, Wording>)[aspect];
  const worded = typeof wording === 'function' ? wording(facts) : wording;
  return typeof worded === 'string' ? [worded] : worded;
}

/** Builds a finding whose `reason` is worded from its facts. `advice` is appended for operators only, and may name commands. */
export function findingOf(
  code: string,
  subject: Subject & { aspect?: Aspect } = {},
  values?: Facts & { aspect?: Aspect },
  advice = '',
): Finding {
  const words = problemText(code, { ...subject, ...values }) ?? [code];
  return { code, reason: words.filter(Boolean).join(' ') + advice, subject, ...(values && { values }) };
}

/** The headline of an automation's fault whose own text includes advice. Undefined for the others. */
export function faultHeadline(fault: AutomationFault): string | undefined {
  const name = 'automation' in fault ? (fault.label ?? fault.automation) : '';
  const headlines: Partial<Record<AutomationFault['kind'], string>> = {
    stopped: `${name} was stopped, because it switched too often`,
    lockedOut: `${name} is locked out after its maximum run time`,
    unconfirmed: `The automation ${name} is unconfirmed`,
    noTimer: `The switch of ${name} has no timer that Lattice can rely on`,
    actionMissed: `${name} could not run an action`,
    scheduleUnknown: `${name} cannot follow its schedule`,
    unsaved: 'The state of the automations cannot be saved',
  };
  return headlines[fault.kind];
}
