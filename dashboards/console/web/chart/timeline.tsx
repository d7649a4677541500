import { stateWord } from '../../../../core/protocol/wording/words.ts';
import { dateAndTime } from '../format.ts';
import { Chart } from './chart.tsx';
import { type PlotProps, useHistories } from './history.ts';
import { COLORS } from './options.ts';
import { stateColor, stateSpans } from './states.ts';
import { Problems } from './warnings.tsx';

export const LANE_PX = 24;

/** A lane for each state, and one for the times without readings. */
export function Timeline(props: PlotProps & { device: string; isText: boolean; states?: string | undefined }) {
  const { device, metric, range, label } = props;
  const spanMs = 'spanMs' in range ? range.spanMs : range.toMs - range.fromMs;
  // The previous period is loaded too, because it has the state in which this one starts.
  const doubled = 'spanMs' in range ? { spanMs: 2 * spanMs } : { ...range, fromMs: Math.max(0, range.fromMs - spanMs) };
  const { data, error } = useHistories([{ device, metric }], doubled, {
    points: 1_500,
    values: props.isText ? 'text' : undefined,
  });
  const words = [false, true].map((isOn) => stateWord(metric, isOn, props.states));
  const idle = ['off', words.includes('closed') ? 'closed' : words[0]];
  const period = (title: string, toMs: number) => {
    const spans = data ? stateSpans(data.histories[0]!, toMs - spanMs, toMs, words) : [];
    const states = [...new Set(spans.flatMap(({ state }) => state ?? []))].sort().reverse();
    const named = states.slice(0, states.length > COLORS - 1 ? COLORS - 2 : undefined);
    const lanes = states.length === 0 ? [] : [...named, ...(named.length < states.length ? ['other'] : []), 'unknown'];
    const laneOf = (state?: string): number =>
      state === undefined ? lanes.length - 1 : Math.min(states.indexOf(state), named.length);
    const colorOf = (state?: string): string =>
      state === undefined
        ? '--line'
        : idle.includes(state)
          ? '--idle'
          : stateColor(metric, state, states, laneOf(state));
    const at = (timeMs: number): string =>
      spans
        .flatMap((span) => (span.fromMs <= timeMs && timeMs < span.toMs ? (span.state ?? 'unknown') : []))
        .join(' and ');
    const gaps = spans.filter(({ state }) => state === undefined).length;
    return (
      <Chart
        label={title}
        lines={[]}
        lanes={lanes}
        spans={spans.map((span) => ({ ...span, lane: laneOf(span.state), color: colorOf(span.state) }))}
        fromMs={toMs - spanMs}
        toMs={toMs}
        bucketMs={0}
        format={String}
        height={40 + LANE_PX * Math.max(2, lanes.length)}
        note={data ? undefined : error ? 'No history.' : 'Loading…'}
        onZoom={props.onZoom}
        legend={(cursorMs) => (
          <li>
            {title !== label && <b>{title}: </b>}
            {cursorMs === undefined
              ? `${named.join(', ')}${gaps > 0 ? ` · unknown in ${gaps} ${gaps === 1 ? 'gap' : 'gaps'}` : ''}`
              : `${at(cursorMs)} at ${dateAndTime(cursorMs)}`}
          </li>
        )}
      />
    );
  };
  return (
    <>
      <Problems error={error} results={data?.histories} />
      {period(label, data?.toMs ?? 0)}
      {props.isCompared && data && period('Previous period', data.toMs - spanMs)}
    </>
  );
}
