import { count, oneLine, printResult, table } from '../../../core/base/command/output.ts';
import { HUB, type HubDeletion } from '../../../core/operations/hub.ts';
import { callSite } from '../../clients/gateway-api.ts';

type Options = { data: string; json: boolean; site?: string; since?: string };

const time = (ms?: number): string => (ms === undefined ? '–' : `${new Date(ms).toISOString().slice(0, 16)}Z`);
const changeOf = ({ kind, devices, to }: HubDeletion): string =>
  kind === 'records'
    ? 'change settings or notes'
    : oneLine(`${kind} ${devices.join(', ')}${to ? ` to ${to}` : ''}`, 50);

export async function listDeletions(options: Options, site?: string): Promise<number> {
  const list = await callSite(options, HUB.deletions, { query: { site, since: options.since } });
  const rows = list.deletions.map((one) => [
    ...[one.id, one.site, time(one.atMs), changeOf(one), count(one.readings), count(one.rollups)],
    ...[time(one.spans[0]?.[0]), time(one.spans.at(-1)?.[1]), one.state === 'kept' ? time(one.expiresMs) : one.state],
  ]);
  const headings = ['ID', 'SITE', 'TIME', 'CHANGE', 'READINGS', 'ROLLUPS', 'FROM', 'TO', 'UNDO UNTIL'];
  return printResult(options.json, list, rows.length > 0 ? table(headings, rows) : 'No deletions.');
}

export async function undo(options: Options, id?: string): Promise<number> {
  const result = await callSite(options, HUB.undo, { body: { id, site: options.site, since: options.since } });
  const lines = result.undone.map(
    (one) =>
      `Undid "${changeOf(one)}" of ${one.site}. ` +
      (one.kind === 'records'
        ? 'Unless the site is revoked, it will send its own again.'
        : `Readings restored at the hub: ${count(one.restored)} of ${count(one.readings)}.`),
  );
  const isShort = result.undone.some(({ restored, readings }) => restored < readings);
  if (isShort) lines.push("The others have expired, or are missing from the hub's store.");
  printResult(options.json, result, lines.join('\n') || 'Nothing to undo.');
  return Number(isShort);
}
