import type { Overview } from '../../../model/types.ts';
import { toneOf } from '../../alert-tone.ts';
import { firingOf, sumOf, useAlerts } from '../../alerts.tsx';
import type { Tone } from '../../components/index.ts';
import { count, rate } from '../../format.ts';
import { storeText } from './map-text.ts';

export function Tiles({ overview }: { overview: Overview }) {
  const { devices, readingsPerS, brokers, gateways, store } = overview;
  const { data, error } = useAlerts();
  const alerts = error === undefined ? data : undefined;
  const firing = sumOf(firingOf(alerts));
  const rules = alerts?.rules.length;
  const components = [...brokers, ...gateways, { state: storeText(overview).tag ?? store.state }];
  const upCount = components.filter(({ state }) => state === 'up').length;
  return (
    <div class="tiles">
      <Tile
        href="/devices"
        label="Devices online"
        value={count(devices.online)}
        note={`of ${count(devices.total)}`}
        tone={devices.online < devices.total ? 'warn' : 'idle'}
      />
      <Tile href="/explore" label="Readings" value={rate(readingsPerS)} note="per second" tone="idle" />
      <Tile
        href="/alerts"
        label="Alerts firing"
        value={alerts === undefined ? '–' : count(firing)}
        note={
          rules === undefined
            ? ''
            : rules === 0
              ? 'no rules yet'
              : `from ${count(rules)} ${rules === 1 ? 'rule' : 'rules'}`
        }
        tone={toneOf(firingOf(alerts))}
      />
      <Tile
        href="/cluster"
        label="Components up"
        value={count(upCount)}
        note={`of ${components.length}`}
        tone={upCount < components.length ? 'bad' : 'idle'}
      />
    </div>
  );
}

function Tile({
  href,
  label,
  value,
  note,
  tone,
}: {
  href: string;
  label: string;
  value: string;
  note: string;
  tone: Tone;
}) {
  return (
    <a class="card tile" href={href} data-tone={tone}>
      <span>{label}</span> <b>{value}</b> {note}
    </a>
  );
}
