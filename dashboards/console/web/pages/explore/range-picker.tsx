import { ChevronLeft, ChevronRight } from 'lucide';
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { boundsOf } from '../../chart/index.ts';
import { Field, FormDialog, Icon, Menu, Segmented } from '../../components/index.ts';
import { dateAndTime } from '../../format.ts';
import { setParams } from '../../router.ts';
import { isValidRange, rangeParams, type View } from './view.ts';

const PRESETS = [
  ['15m', '15 min'],
  ['1h', '1 h'],
  ['6h', '6 h'],
  ['24h', '24 h'],
  ['7d', '7 d'],
  ['30d', '30 d'],
  ['365d', '1 year'],
] as const;

/** `children` are further items for its menu. */
export function RangeBar({
  view: { range, preset, isCompared },
  children,
}: {
  view: View;
  children?: ComponentChildren;
}) {
  const [isEditing, setEditing] = useState(false);
  /** Moves each end of the range by a fraction of its length. */
  const move = (fromSpans: number, toSpans: number): void => {
    const { fromMs, toMs } = boundsOf(range);
    setParams(rangeParams(fromMs + fromSpans * (toMs - fromMs), toMs + toSpans * (toMs - fromMs)));
  };
  const item = (label: string, onClick: () => void) => (
    <button type="button" class="quiet" onClick={onClick}>
      {label}
    </button>
  );
  return (
    <>
      <div class="range-bar">
        <Segmented<string>
          label="Time range"
          value={preset}
          options={PRESETS}
          onChange={(value) => setParams({ range: value, from: undefined, to: undefined })}
        />
        <div class="actions">
          <button type="button" class="quiet" aria-label="Earlier" onClick={() => move(-0.5, -0.5)}>
            <Icon of={ChevronLeft} />
          </button>
          <button type="button" class="quiet" aria-label="Later" onClick={() => move(0.5, 0.5)}>
            <Icon of={ChevronRight} />
          </button>
          <Menu label="Options">
            {item('Zoom in', () => move(0.25, -0.25))}
            {item('Zoom out', () => move(-0.5, 0.5))}
            {item('Custom range…', () => setEditing(true))}
            {item(isCompared ? 'Stop comparing' : 'Compare with previous', () =>
              setParams({ compare: isCompared ? undefined : 'previous' }),
            )}
            {children}
          </Menu>
        </div>
        <p class="hint" aria-live="polite">
          {'fromMs' in range && `${dateAndTime(range.fromMs)} to ${dateAndTime(range.toMs)}`}
        </p>
      </div>
      {isEditing && <RangeDialog {...boundsOf(range)} onClose={() => setEditing(false)} />}
    </>
  );
}

function RangeDialog(props: { fromMs: number; toMs: number; onClose: () => void }) {
  const [times, setTimes] = useState({ From: localTime(props.fromMs), To: localTime(props.toMs) });
  const apply = async (): Promise<void> => {
    const [fromMs, toMs] = [Date.parse(times.From), Date.parse(times.To)];
    if (!isValidRange(fromMs, toMs)) throw new Error('From must be before To, and both between 1970 and 2255.');
    setParams(rangeParams(fromMs, toMs));
  };
  return (
    <FormDialog title="Custom time range" submitLabel="Apply" onSubmit={apply} onClose={props.onClose}>
      {(['From', 'To'] as const).map((end) => (
        <Field key={end} label={end}>
          {(control) => (
            <input
              {...control}
              type="datetime-local"
              step={1}
              required
              defaultValue={times[end]}
              onInput={(event) => setTimes({ ...times, [end]: event.currentTarget.value })}
            />
          )}
        </Field>
      ))}
      <p class="hint">Time zone: {Intl.DateTimeFormat().resolvedOptions().timeZone}</p>
    </FormDialog>
  );
}

/** Formats a wall time as the value of a datetime-local input. */
function localTime(wallMs: number): string {
  return new Date(wallMs - new Date(wallMs).getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
}
