import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { delay, systemClock } from '../../../core/base/time/index.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { deviceId, type TracedMessage, type TraceView } from '../../../core/protocol/index.ts';
import { type Endpoints, loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { durationMs } from '../../arguments/duration.ts';
import { printJson, shutdownSignal } from '../../clients/site.ts';
import { Selection } from './selection.ts';
import { blockedText, isUnknown, messageText, rejectionsText, stateText } from './text.ts';

interface Options {
  data: string;
  json: boolean;
  device: string;
  count: number;
  timeout: string;
}

const POLL_INTERVAL_MS = 500;
const REQUEST_TIMEOUT_MS = 12_000;
const SIMILAR_MAX = 5;

/** Throws USAGE, UNREACHABLE, AUTH_FAILED, TOPIC_FORBIDDEN, TRACE_LIMIT. */
export async function trace({ data, json, device: name, count, timeout }: Options): Promise<number> {
  // Rejects "", "." and "..", which cannot be a URL path segment.
  if (/^\.{0,2}$/.test(name)) throw new LatticeError('USAGE', 'Specify a device name; see `lattice device list`.');
  const device = deviceId(name);
  const endpoints = loadEndpoints(resolve(data));
  const poll = poller(endpoints, device);
  const interrupted = shutdownSignal();
  const report = (event: object, text: () => string): void => {
    if (json) printJson(event);
    else io().stdout.write(`${text()}\n`);
  };
  const reportMessage = (message: TracedMessage): void =>
    report({ type: 'message', ...message }, () => messageText(message));

  let view = await poll();
  const deadlineMs = systemClock.monotonicMs() + durationMs(timeout);
  report({ type: 'start', site: endpoints.site, device, ...stateOf(view) }, () => {
    const wanted = count === 1 ? 'the next message' : `the next ${count} messages`;
    return `${stateText(device, view)}\nTracing ${wanted} of ${device}; timeout ${timeout}.`;
  });
  const selection = new Selection(count);
  let isCutOff = false;
  for (;;) {
    const { ended, blocked } = selection.update(view.messages);
    for (const message of ended) reportMessage(message);
    for (const message of blocked) report({ type: 'waiting', ...message }, () => blockedText(message));
    const isExhausted = view.isFull && selection.counted.every(({ outcome }) => outcome !== 'waiting');
    if (selection.isComplete || isExhausted || interrupted.aborted || systemClock.monotonicMs() >= deadlineMs) break;
    await delay(systemClock, POLL_INTERVAL_MS, interrupted);
    try {
      view = await poll();
      isCutOff = false;
    } catch (error) {
      if (!(error instanceof LatticeError) || error.code !== 'UNREACHABLE') throw error;
      if (!isCutOff) io().stderr.write(`Warning: ${error.message} Retrying; messages may be missed.\n`);
      isCutOff = true;
    }
  }
  // Ends the trace. A failure is ignored, since the trace expires by itself.
  if (!isCutOff) await poll(true).catch(() => {});

  const { counted } = selection;
  for (const message of counted) if (message.outcome === 'waiting') reportMessage(message);
  const stored = counted.filter(({ outcome }) => outcome === 'stored').length;
  const similar = counted.length === 0 && view.lastSeenMs === undefined ? await similarNames(endpoints, name) : [];
  const totals = { wanted: count, traced: counted.length, stored, similar };
  report({ type: 'end', ...totals, ...stateOf(view) }, () => summaryText(device, view, totals));
  if (stored === count) return EXIT.ok;
  return isCutOff ? EXIT.unreachable : EXIT.failed;
}

function stateOf({ messages: _messages, ...state }: TraceView): Omit<TraceView, 'messages'> {
  return state;
}

function summaryText(
  device: string,
  view: TraceView,
  { wanted, traced, stored, similar }: { wanted: number; traced: number; stored: number; similar: string[] },
): string {
  const lines = [traced === 0 ? '\nNo reading arrived.' : `\nStored ${stored} of ${traced}.`];
  if (traced > 0 && traced < wanted) lines.push(`Only ${traced} of ${wanted} messages arrived.`);
  if (traced < wanted && view.isFull) lines.push('The trace reached its limit of messages.');
  if (traced > 0) return lines.join('\n');
  lines.push(stateText(device, view), ...rejectionsText('Recent rejections:', view.rejections, view.nowMs));
  if (!view.logins.some(({ isOpen }) => isOpen))
    lines.push(...rejectionsText('Failed connections that named no account:', view.unattributed, view.nowMs));
  if (similar.length > 0) lines.push(`Similar names: ${similar.join(', ')}.`);
  else if (isUnknown(view)) lines.push('`lattice device list` shows the known devices.');
  return lines.join('\n');
}

/** Returns a function that starts, renews or ends one trace, at whichever gateway responds. */
function poller(endpoints: Endpoints, device: string): (end?: boolean) => Promise<TraceView> {
  const id = randomUUID();
  const call = { params: { site: endpoints.site, device }, timeoutMs: REQUEST_TIMEOUT_MS };
  return (end = false) => callGateways(endpoints, DEVICES.trace, { ...call, body: { id, end } });
}

async function similarNames(endpoints: Endpoints, name: string): Promise<string[]> {
  const { devices } = await callGateways(endpoints, DEVICES.matching).catch(() => ({ devices: [] }));
  const wanted = name.toLowerCase();
  return devices
    .filter(
      (device) => device !== name && (device.toLowerCase().includes(wanted) || wanted.includes(device.toLowerCase())),
    )
    .slice(0, SIMILAR_MAX);
}
