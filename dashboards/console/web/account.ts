import type { Overview } from '../model/types.ts';
import { el, svg } from './dom.ts';
import { count } from './format.ts';

const TICK = 'M5 10.5l3.4 3.4L15.5 6.8';
const CROSS = 'M6 6l8 8M14 6l-8 8';
const DOTS = 'M5 10h.01M10 10h.01M15 10h.01';

const TERMS = ['stored', 'queued', 'duplicates', 'rejected', 'dropped'] as const;

/** Delivery accounting: the equation, a verdict, and the devices and gaps behind it. */
export function renderAccount(section: HTMLElement, overview: Overview): void {
  const { account, delivery, gateways } = overview;
  section.hidden = gateways.length === 0;
  const { tone, words, icon } = verdict(overview);
  const extras = [
    delivery?.counts.overwritten ? `${count(delivery.counts.overwritten)} overwritten` : '',
    account.missing > 0 ? `${count(account.missing)} missing by sequence number` : '',
    account.dropped > 0 ? `${count(account.dropped)} dropped by sequence number` : '',
  ].filter((text) => text !== '');
  const details = [
    ...(delivery?.openGaps ?? []),
    ...(delivery?.devices ?? []).map(
      (row) => `${row.device}: ${count(row.count)} ${row.outcome} (${row.code}) ${row.reason}`,
    ),
  ];
  section.replaceChildren(
    el('p', { class: 'sum' }, ...equation(delivery)),
    el(
      'p',
      { class: 'verdict', 'data-tone': tone },
      svg(
        'svg',
        { viewBox: '0 0 20 20', 'aria-hidden': 'true' },
        svg('circle', { cx: 10, cy: 10, r: 9, fill: 'currentColor', opacity: 0.16 }),
        svg('path', { d: icon, fill: 'none', stroke: 'currentColor', 'stroke-width': 2, 'stroke-linecap': 'round' }),
      ),
      words,
    ),
    el('p', { class: 'hint' }, extras.join(' · ')),
    ...(details.length === 0 ? [] : [el('ul', {}, ...details.map((text) => el('li', {}, text)))]),
  );
}

function equation(delivery: Overview['delivery']): HTMLElement[] {
  if (delivery === null) return [el('span', {}, el('b', {}, 'unknown'), ' received')];
  const { counts, unknown } = delivery;
  return [
    term(counts.received, 'received'),
    ...TERMS.flatMap((name, index) => [
      op(index === 0 ? '=' : '+'),
      term(counts[name], name, counts[name] > 0 && (name === 'rejected' || name === 'dropped') ? 'wrong' : ''),
    ]),
    ...(unknown ? [op('·'), el('span', { class: 'wrong' }, 'more ', el('b', {}, 'unknown'))] : []),
  ];
}

function verdict({ account, delivery }: Overview): { tone: string; words: string; icon: string } {
  if (delivery?.openGaps.length)
    return { tone: 'bad', words: 'Unacknowledged loss: see lattice gap list', icon: CROSS };
  if (account.unknown.length > 0) {
    return { tone: 'warn', words: `Incomplete: no report from ${account.unknown.join(', ')} yet`, icon: DOTS };
  }
  if (account.overdue > 0) return { tone: 'bad', words: 'Some readings have not arrived', icon: CROSS };
  if (account.silent.length > 0) {
    return { tone: 'warn', words: `Using the last report from ${account.silent.join(', ')}`, icon: DOTS };
  }
  if (delivery === null || delivery.unreachable.length > 0) {
    return {
      tone: 'warn',
      words: `Incomplete: no counts from ${delivery?.unreachable.join(', ') ?? 'the brokers'}`,
      icon: DOTS,
    };
  }
  if (delivery.hasDeadLetters)
    return { tone: 'warn', words: 'Rejected readings: see lattice dead-letter list', icon: CROSS };
  if (!account.closed)
    return { tone: 'warn', words: account.missing > 0 ? 'Some readings are in flight' : 'Reconciling', icon: DOTS };
  const hasLosses = delivery.unknown || delivery.counts.dropped > 0;
  return {
    tone: 'ok',
    words: hasLosses ? 'All losses are acknowledged' : 'Every reading is accounted for',
    icon: TICK,
  };
}

function term(value: number, label: string, className = ''): HTMLElement {
  return el('span', { class: className }, el('b', {}, count(value)), ` ${label}`);
}

function op(sign: string): HTMLElement {
  return el('span', { class: 'op' }, sign);
}
