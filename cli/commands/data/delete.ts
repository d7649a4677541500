import { count, oneLine, printResult, table } from '../../../core/base/command/output.ts';
import { type DeleteRequest, type DeleteResponse, EDITS } from '../../../core/operations/edits.ts';
import { type EditOptions, runEdit } from '../../clients/edits.ts';
import { callSite } from '../../clients/gateway-api.ts';

const DEVICES_NAMED_MAX = 3;

export function dataDelete(options: EditOptions & Omit<DeleteRequest, 'dryRun'>): Promise<number> {
  const { device, metric, from, to, value, above, below } = options;
  const selection = { device, metric, from, to, value, above, below };
  return runEdit(options, (dryRun) => callSite(options, EDITS.delete, { body: { ...selection, dryRun } }), {
    preview,
    nothing: 'Nothing matches.',
    done: 'Deleted.',
    pending: 'Until then, readings of these devices and times cannot be imported.',
  });
}

function preview({ matches, timeZone }: DeleteResponse): string | undefined {
  if (matches.length === 0) return undefined;
  const time = (ms?: number): string => (ms === undefined ? '-' : new Date(ms).toLocaleString('sv', { timeZone }));
  const rows = matches.map(({ metric = '(whole readings)', devices, ...match }) => [
    metric,
    devices.length > DEVICES_NAMED_MAX ? `${count(devices.length)} devices` : devices.join(', '),
    count(match.count) + (match.expiredHours > 0 ? ` and ${count(match.expiredHours)} older hourly rollups` : ''),
    time(match.firstMs),
    time(match.lastMs),
    oneLine(match.samples.join(', '), 60),
  ]);
  return `To delete (times in ${timeZone}):\n${table(['METRIC', 'DEVICES', 'COUNT', 'FIRST', 'LAST', 'SAMPLES'], rows)}`;
}

export async function dataEdits(options: { data: string; json: boolean }): Promise<number> {
  const { edits } = await callSite(options, EDITS.list);
  const rows = edits.map(({ summary, state, progress, waitingFor }) => [
    summary,
    state,
    progress || waitingFor.join('; '),
  ]);
  const text = rows.length === 0 ? 'No deletions, renames or merges yet.' : table(['EDIT', 'STATE', 'DETAIL'], rows);
  return printResult(options.json, edits, text);
}
