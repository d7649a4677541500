import { matchesPattern } from '../../../../core/protocol/index.ts';
import type { Cause } from '../../notifications/facts.ts';
import type { Alerts, Observation } from './machine.ts';

type Reading = Pick<Observation, 'value' | 'detail' | 'cause'> & { level: Observation['level'] | undefined };

/** The name of the node that runs each broker, gateway and store, by the part's id. */
export type Machines = Readonly<Record<string, string>>;

/** The key of a separate alert for a lost quorum. It is used when the usual key, `site`, is taken by an alert about another failure. */
const QUORUM = 'site/quorum';

const namesQuorum = (cause: Cause | undefined): boolean => cause?.faults?.includes('quorum') ?? false;

export function machineOf(machines: Machines | undefined, part: string): string | undefined {
  return machines !== undefined && Object.hasOwn(machines, part) ? machines[part] : undefined;
}

/**
 * Returns the pattern, plus the ids of the brokers, gateways and stores that it matches only by their machine's name. Alerts are named
 * after those ids.
 */
export function withParts(pattern: string, machines: Machines = {}): string[] {
  const parts = Object.entries(machines).filter(
    ([part, machine]) => matchesPattern(pattern, machine) && !matchesPattern(pattern, part),
  );
  return [pattern, ...parts.map(([part]) => part)];
}

/**
 * Reduces the `node down` levels of a machine's parts to one alert, which stays with the part that failed first until all are
 * back. If the failure also cost the quorum, that alert says so in place of the site's, unless it is silenced.
 */
export function byMachine(
  levels: Map<string, Reading>,
  machines: Machines,
  alerts: Alerts,
  isMuted: (part: string) => boolean,
): Map<string, Reading> {
  const isOpen = (part: string): boolean => (alerts.get(part)?.phase ?? 'over') !== 'over';
  const { detail: text, cause } = levels.get('site') ?? {};
  const reduced = new Map(levels);
  const open: { notified: Cause | undefined; isMuted: boolean }[] = [];
  for (const [machine, members] of Map.groupBy(levels.keys(), (part) => machineOf(machines, part))) {
    const down = members.filter((part) => levels.get(part)?.level === 'breach');
    const chosen = members.find(isOpen) ?? down[0];
    if (machine === undefined || chosen === undefined || down.length === 0) continue;
    for (const part of members) if (!isOpen(part)) reduced.delete(part);
    const detail = `${machine} is down (${chosen} is unreachable)${text === undefined ? '' : `. ${text}`}`;
    reduced.set(chosen, { level: 'breach', detail, cause: { ...cause, machine } });
    const notified = isOpen(chosen) ? alerts.get(chosen)?.cause : cause;
    open.push({ notified, isMuted: isMuted(chosen) });
  }
  const isCovered = namesQuorum(cause)
    ? open.some(({ notified }) => namesQuorum(notified)) && !open.some((each) => each.isMuted)
    : open.some((each) => each.notified?.faults?.length && !each.isMuted);
  if (isCovered && !isOpen('site')) reduced.delete('site');
  if (!namesQuorum(cause)) reduced.set(QUORUM, { level: 'clear' });
  else if (!isCovered && isOpen('site') && !namesQuorum(alerts.get('site')?.cause))
    reduced.set(QUORUM, { level: 'breach', detail: text, cause });
  return reduced;
}
