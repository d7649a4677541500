import { useState } from 'preact/hooks';
import { useWidth } from '../hooks.ts';

const CHARACTER_PX = 7;
const AXIS_PX = 32;
const TICK = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });

export interface Bar {
  title: string;
  /** The value printed above the bar. It is shown only if every bar has room for its value. */
  number: string;
  /** Shown when the bar is chosen. */
  detail: string;
  /** The bar's columns, drawn side by side. Each column is a stack of parts, and a part's `look` is its CSS class. */
  columns: (readonly [look: string, amount: number | null | undefined])[][];
}

type Props = { label: string; bars: Bar[]; unit: { show(amount: number): number; symbol: string }; empty?: string };

/** A bar chart that always fits its width. A tap, the pointer or an arrow key selects a bar; the highest is selected at first. */
export function BarPlot({ label, bars, unit, empty }: Props) {
  const [ref, width] = useWidth();
  const [wanted, choose] = useState(-1);
  const size = (amount?: number | null): number => Math.max(0, unit.show(amount ?? 0));
  const heights = bars.map(({ columns }) =>
    Math.max(0, ...columns.map((parts) => parts.reduce((sum, [, amount]) => sum + size(amount), 0))),
  );
  const max = Math.max(...heights);
  const decade = max > 0 ? 10 ** Math.floor(Math.log10(max)) : 1;
  const top = decade * ([1, 1.2, 1.6, 2, 3, 4, 5, 6, 8].find((round) => round * decade >= max) ?? 10);
  const chosen = bars[wanted] ? wanted : heights.indexOf(max);
  /** The width of the longest title or number, measured in bars. */
  const spanOf = (text: 'title' | 'number'): number =>
    Math.ceil(
      (bars.length * CHARACTER_PX * Math.max(...bars.map((bar) => bar[text].length + 1))) /
        Math.max(1, width - AXIS_PX),
    );
  const [stride, hasNumbers] = [spanOf('title'), spanOf('number') === 1];
  const hasTitle = (at: number): boolean => at % stride === stride >> 1 && at + (stride >> 1) < bars.length;
  const onKeyDown = ({ key }: KeyboardEvent): void => {
    const next = chosen + Number(key === 'ArrowRight') - Number(key === 'ArrowLeft');
    if (bars[next]) choose(next);
  };
  return (
    <div ref={ref} class="bar-plot" style={{ '--axis': `${AXIS_PX}px` }}>
      {bars.length > 0 && (
        <div class="bar-axis" aria-hidden="true">
          {[unit.symbol, ...[top, top / 2, 0].map(TICK.format)].map((text, at) => (
            <span key={at}>{text}</span>
          ))}
        </div>
      )}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to choose a bar */}
      <ol class="bars" aria-label={label} tabIndex={0} onKeyDown={onKeyDown}>
        {bars.map(({ title, number, detail, columns }, at) => (
          <li
            key={at}
            aria-label={`${title}: ${detail}`}
            aria-current={at === chosen}
            onPointerEnter={() => choose(at)}
          >
            <span>{hasTitle(at) && title}</span>
            <div>
              {columns.map((parts, column) => (
                <p key={column}>
                  {parts.map(([look, amount]) => (
                    <i key={look} class={look} style={{ height: `${(100 * size(amount)) / top}%` }} />
                  ))}
                </p>
              ))}
            </div>
            <b>{(hasNumbers || number === '?') && number}</b>
          </li>
        ))}
        {bars.length === 0 && <li class="note">{empty}</li>}
      </ol>
      <p class="bar-detail" aria-live={wanted < 0 ? 'off' : 'polite'}>
        {bars[chosen] && `${bars[chosen].title}: ${bars[chosen].detail}`}
      </p>
    </div>
  );
}
