import { ago, duration, oneLine, table } from '../../../core/base/command/output.ts';
import { escapeField } from '../../../core/base/command/terminal.ts';
import type { Rejection, TracedMessage, TraceHop, TraceView } from '../../../core/protocol/index.ts';
import { pollingLines } from '../../views/polling.ts';

const LISTED_MAX = 5;

const clockTime = (ms: number): string => `${new Date(ms).toISOString().slice(11, 23)}Z`;
const indented = (text: string): string => text.replace(/^/gm, '  ');

export function messageText({ topic, account, receivedMs, hops, outcome }: TracedMessage): string {
  const title = `${topic ?? 'Connection'}${account ? ` from ${account}` : ''}`;
  const rows = hops.map(({ atMs, hop, node, state, code, detail }) => [
    atMs === undefined ? '' : clockTime(atMs),
    hop,
    node,
    state === 'stopped' || state === 'waiting' ? `${state.toUpperCase()}${code ? ` ${code}` : ''}: ${detail}` : detail,
  ]);
  const at = (state: TraceHop['state']): string =>
    hops.flatMap((hop) => (hop.state === state ? `the ${hop.hop} (${hop.node})` : [])).join(' and ');
  const lastMs = Math.max(receivedMs, ...hops.map(({ atMs = 0 }) => atMs));
  const verdict = {
    stored: `Stored in ${duration(lastMs - receivedMs)}.`,
    ignored: 'Nothing to store; not counted.',
    stopped: `Stopped at ${at('stopped')}.`,
    unknown: `Not followed beyond ${at('unknown')}; \`lattice status\` shows whether readings were lost.`,
    waiting: `Still waiting at ${at('waiting')}.`,
  }[outcome];
  const body = `${table(['MESH TIME', 'HOP', 'COMPONENT', 'RESULT'], rows)}\n${escapeField(verdict)}`;
  return `\n${escapeField(title)}\n${indented(body)}`;
}

export function blockedText({ hops }: TracedMessage): string {
  const waits = hops.filter(({ state, code }) => state === 'waiting' && code !== undefined);
  return waits
    .map(({ hop, node, code, detail }) => escapeField(`Waiting at the ${hop} (${node}). ${code}: ${detail}`))
    .join('\n');
}

export function isUnknown({ account, logins, lastSeenMs }: TraceView): boolean {
  return account === 'none' && logins.length === 0 && lastSeenMs === undefined;
}

export function stateText(device: string, view: TraceView): string {
  const { account, logins, lastSeenMs, nowMs, unreachable } = view;
  const lines: string[] = [];
  const login = logins.toSorted((one, other) => Number(other.isOpen) - Number(one.isOpen) || other.atMs - one.atMs)[0];
  if (isUnknown(view)) lines.push(`Unknown name: no account, login or reading is known for ${device}.`);
  else {
    if (account === 'removed') lines.push('Its account was removed.');
    if (view.poll !== undefined) lines.push(...pollingLines(view.poll, nowMs));
    else if (login !== undefined) {
      const where = `to ${login.broker} as ${login.account} from ${login.address}`;
      const when = ago(login.atMs, nowMs);
      const closed = login.isHttp ? 'It sends HTTP requests, and last connected' : 'Not connected. It last connected';
      lines.push(`${login.isOpen ? 'Connected' : closed} ${where}, ${when}.`);
    } else if (account !== 'none')
      lines.push(`${lastSeenMs === undefined ? 'Never' : 'Not'} connected since the brokers started.`);
    lines.push(
      lastSeenMs === undefined ? `No reading of ${device} is known.` : `Last reading: ${ago(lastSeenMs, nowMs)}.`,
    );
  }
  if (unreachable.length > 0) lines.push(`Unreachable, so not traced: ${unreachable.join(', ')}.`);
  return lines.map(escapeField).join('\n');
}

export function rejectionsText(title: string, rejections: readonly Rejection[], nowMs: number): string[] {
  if (rejections.length === 0) return [];
  const rows = rejections
    .slice(0, LISTED_MAX)
    .map(({ atMs, count, node, address = '', code, reason }) => [
      ...[ago(atMs, nowMs), String(count), node, address],
      `${code}: ${oneLine(reason, 200)}`,
    ]);
  return [title, indented(table(['LAST', 'COUNT', 'COMPONENT', 'CLIENT', 'REASON'], rows))];
}
