import { Fragment } from 'preact';
import type { DeliveryRow, Overview } from '../../../model/types.ts';
import { Card } from '../../components/index.ts';
import { count } from '../../format.ts';

const TICK = 'M5 10.5l3.4 3.4L15.5 6.8';
const CROSS = 'M6 6l8 8M14 6l-8 8';
const DOTS = 'M5 10h.01M10 10h.01M15 10h.01';
const TERMS = ['stored', 'queued', 'duplicates', 'rejected', 'dropped'] as const;

/** Shows how received readings divide into stored, queued, duplicate, rejected and dropped, with the affected devices. */
export function Accounting({ overview }: { overview: Overview }) {
  const { account, delivery } = overview;
  const { tone, words, icon } = verdictOf(overview);
  const extras = [
    delivery?.counts.overwritten ? `${count(delivery.counts.overwritten)} overwritten` : '',
    account.missing > 0 ? `${count(account.missing)} missing by sequence number` : '',
    account.dropped > 0 ? `${count(account.dropped)} dropped by sequence number` : '',
  ].filter((text) => text !== '');
  return (
    <Card title="Delivery" hint={extras.join(' · ')} id="account">
      <div class="account">
        <Equation delivery={delivery} />
        <p class="verdict" data-tone={tone}>
          <svg viewBox="0 0 20 20" aria-hidden="true">
            <circle cx="10" cy="10" r="9" fill="currentColor" opacity="0.16" />
            <path d={icon} fill="none" stroke="currentColor" stroke-width="2" stroke-linecap="round" />
          </svg>
          {icon === CROSS ? <a href="/cluster/dead-letters">{words}</a> : words}
        </p>
        {delivery !== null && delivery.openGaps.length + delivery.devices.length > 0 && (
          <ul>
            {delivery.openGaps.map((text) => (
              <li key={text}>{text}</li>
            ))}
            {delivery.devices.map((row) => (
              <li key={`${row.device} ${row.outcome} ${row.code}`} title={row.code}>
                <b>{row.device}</b>: {count(row.count)} {row.outcome}. {row.reason || row.code}
              </li>
            ))}
          </ul>
        )}
      </div>
    </Card>
  );
}

function Equation({ delivery }: { delivery: DeliveryRow | null }) {
  if (delivery === null) return null;
  const { counts, unknown, hasDeadLetters, openGaps } = delivery;
  // The counts never fall, so they are red only until an operator has dealt with them.
  const isOpen = (name: string): boolean =>
    name === 'rejected' ? hasDeadLetters : name === 'dropped' && counts.dropped > 0 && openGaps.length > 0;
  return (
    <p class="sum">
      <span>
        <b>{count(counts.received)}</b> received
      </span>
      {TERMS.map((name, index) => (
        <Fragment key={name}>
          <span class="op">{index === 0 ? '=' : '+'}</span>
          <span class={isOpen(name) ? 'wrong' : undefined}>
            <b>{count(counts[name])}</b> {name}
          </span>
        </Fragment>
      ))}
      {unknown && (
        <>
          <span class="op">·</span>
          <span class={openGaps.length > 0 || delivery.unreachable.length > 0 ? 'wrong' : undefined}>
            more <b>unknown</b>
          </span>
        </>
      )}
    </p>
  );
}

function verdictOf({ account, delivery }: Overview): { tone: string; words: string; icon: string } {
  if (delivery?.openGaps.length) return { tone: 'bad', words: 'Unacknowledged loss', icon: CROSS };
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
  if (delivery.hasDeadLetters) return { tone: 'warn', words: 'Rejected readings need review', icon: CROSS };
  if (!account.closed)
    return { tone: 'warn', words: account.missing > 0 ? 'Some readings are in flight' : 'Reconciling', icon: DOTS };
  const hasLosses = delivery.unknown || delivery.counts.dropped > 0;
  return {
    tone: 'ok',
    words: hasLosses ? 'All losses are acknowledged' : 'Every reading is accounted for',
    icon: TICK,
  };
}
