import type { ComponentChildren } from 'preact';
import type { ActiveAlert } from '../../../../core/protocol/alerts/alert-rules.ts';
import { byTone, missingText, toneOf } from '../alert-tone.ts';
import { alertText } from '../alerts.tsx';
import { Ago, Badge, type Tone } from './index.ts';

export interface AttentionItem {
  key: string;
  tone: Tone;
  badge?: string | undefined;
  text: ComponentChildren;
  href?: string | undefined;
  hint?: ComponentChildren;
}

export function alertItem(alert: Partial<ActiveAlert> & { sinceMs: number }): AttentionItem {
  const { rule, device, metric, isMissing, isSilenced, ack } = alert;
  return {
    key: `${rule} ${device} ${metric} ${isMissing}`,
    tone: toneOf([alert]),
    badge: isSilenced ? 'Silenced' : ack ? 'Acknowledged' : isMissing ? missingText(alert.isFlapping) : 'Firing',
    text: alertText(alert),
    hint: (
      <>
        {alert.ruleLabel ?? rule} · <Ago atMs={alert.firedAtMs ?? alert.sinceMs} />
      </>
    ),
  };
}

/** Lists the most severe first. Items of equal severity keep their order. */
export function AttentionList({ items }: { items: readonly AttentionItem[] }) {
  return (
    <ul class="attention">
      {[...items].sort(byTone).map(({ key, tone, badge, text, href, hint }) => (
        <li key={key}>
          <Badge tone={tone}>{badge ?? (tone === 'bad' ? 'Critical' : 'Warning')}</Badge>{' '}
          {href ? <a href={href}>{text}</a> : text}
          {hint && <span class="hint">{hint}</span>}
        </li>
      ))}
    </ul>
  );
}
