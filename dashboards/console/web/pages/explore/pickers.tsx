import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { orderMetrics } from '../../../model/metric-order.ts';
import type { DeviceList, DeviceRow } from '../../../model/types.ts';
import { queryString } from '../../api.ts';
import { Card, ErrorMessage, TextField } from '../../components/index.ts';
import { count, shown } from '../../format.ts';
import { useApi, useDebounced } from '../../hooks.ts';
import { setParams } from '../../router.ts';
import { useSite } from '../../site.ts';
import { DEVICES_MAX, firstSeries, METRICS_MAX, type View } from './view.ts';

const MATCHES_SHOWN = 50;
const REFRESH_MS = 10_000;

interface PickerProps {
  view: View;
  known: Map<string, DeviceRow>;
}

export function DevicePicker({ view: { devices, metrics }, known }: PickerProps) {
  const [query, setQuery] = useState('');
  const search = queryString({ site: useSite(), query: useDebounced(query), sort: 'name', limit: MATCHES_SHOWN });
  const { data, error } = useApi<DeviceList>(`/api/devices${search}`, REFRESH_MS);
  const last = useRef(data);
  last.current = data ?? last.current;
  const { rows = [], matched = 0 } = last.current ?? {};
  const toggle = (id: string): void => {
    const row = rows.find((each) => each.id === id);
    if (row !== undefined) known.set(id, row);
    // A device on its own gets a metric that it has.
    const own = metricsOf(row);
    const needsMetric = row && devices.every((each) => each === id) && !metrics.some((each) => own.includes(each));
    setParams({ device: toggled(devices, id), ...(needsMetric && { metric: own.slice(0, 1) }) });
  };
  const first = devices.length + metrics.length === 0 && query === '' ? firstSeries(rows) : undefined;
  useLayoutEffect(() => first && setParams(first, { replace: true }), [first?.device]);
  return (
    <Card title="Devices" hint={`${devices.length} of at most ${DEVICES_MAX}`}>
      <div class="card-body">
        {devices.length > 0 && (
          <ul class="chips" aria-label="Chosen devices">
            {devices.map((id, index) => (
              <li key={id}>
                <button
                  type="button"
                  class="quiet"
                  data-color={index}
                  aria-label={`Hide ${known.get(id)?.name ?? id}`}
                  onClick={() => toggle(id)}
                >
                  {known.get(id)?.name ?? id} ×
                </button>
              </li>
            ))}
          </ul>
        )}
        <input
          type="search"
          aria-label="Search devices"
          placeholder="Search name or location"
          maxLength={100}
          value={query}
          onInput={(event) => setQuery(event.currentTarget.value)}
        />
        <ErrorMessage error={error} />
        <fieldset class="choices" aria-label="Devices">
          {rows.map(({ id, name, area }) => (
            <Choice
              key={id}
              isChecked={devices.includes(id)}
              isFull={devices.length >= DEVICES_MAX}
              onToggle={() => toggle(id)}
            >
              {name} <span class="hint">{area}</span>
            </Choice>
          ))}
          {matched > rows.length && <p class="hint">Search to find {count(matched - rows.length)} more.</p>}
          {data?.matched === 0 && <p class="hint">{query === '' ? 'No devices yet.' : 'No device matches.'}</p>}
        </fieldset>
      </div>
    </Card>
  );
}

export function MetricPicker({ view: { devices, metrics }, known }: PickerProps) {
  const [other, setOther] = useState('');
  const names = new Set([...devices.flatMap((id) => metricsOf(known.get(id))), ...metrics]);
  const isFull = metrics.length >= METRICS_MAX;
  const add = (event: Event): void => {
    event.preventDefault();
    setParams({ metric: [...new Set([...metrics, other.trim()])] });
    setOther('');
  };
  return (
    <Card title="Metrics" hint={`${metrics.length} of at most ${METRICS_MAX}`}>
      <form class="card-body" onSubmit={add}>
        <fieldset class="choices" aria-label="Metrics">
          {[...names]
            .sort((a, b) => shown(a, 0).label.localeCompare(shown(b, 0).label))
            .map((name) => (
              <Choice
                key={name}
                isChecked={metrics.includes(name)}
                isFull={isFull}
                onToggle={() => setParams({ metric: toggled(metrics, name) })}
              >
                {shown(name, 0).label}
              </Choice>
            ))}
        </fieldset>
        {!isFull && (
          <TextField label="Another metric" placeholder="Type its name, then Enter" value={other} onInput={setOther} />
        )}
      </form>
    </Card>
  );
}

function Choice(props: { isChecked: boolean; isFull: boolean; onToggle: () => void; children: ComponentChildren }) {
  return (
    <label>
      <input
        type="checkbox"
        checked={props.isChecked}
        disabled={props.isFull && !props.isChecked}
        onChange={props.onToggle}
      />
      <span>{props.children}</span>
    </label>
  );
}

function metricsOf(row: DeviceRow | undefined): string[] {
  return row === undefined ? [] : orderMetrics(row).map(({ metric }) => metric);
}

function toggled(list: readonly string[], item: string): string[] {
  return list.includes(item) ? list.filter((each) => each !== item) : [...list, item];
}
