import type { Figure } from './figures.ts';

/** A figure without a peer. */
export type OwnFigure = Omit<Figure, 'peer' | 'ratio'> & { peer: null };

/** A figure without a goal counts as passed. */
export function figureOf(name: string, value: number, unit: string, goal = '', ok = true): OwnFigure {
  return { name, value, unit, goal, ok, peer: null };
}

/** Prints one line per figure, plus a JSON line with --json. Sets exit code 1 if a goal is missed. */
export function tellFigures(bench: string, figures: readonly OwnFigure[], json: boolean, more: object = {}): void {
  const texts = figures.map(({ value }) => value.toLocaleString('en'));
  const [nameWidth, valueWidth, unitWidth] = [
    widest(figures.map(({ name }) => name)),
    widest(texts),
    widest(figures.map(({ unit }) => unit)),
  ];
  for (const [at, { name, unit, goal, ok }] of figures.entries()) {
    const value = (texts[at] as string).padStart(valueWidth);
    const line = `${ok ? ' ' : '✗'} ${name.padEnd(nameWidth)}  ${value} ${unit.padEnd(unitWidth)}  ${goal}`;
    process.stdout.write(`${line.trimEnd()}\n`);
  }
  if (json) process.stdout.write(`${JSON.stringify({ bench, ...more, figures })}\n`);
  if (figures.some(({ ok }) => !ok)) process.exitCode = 1;
}

function widest(texts: readonly string[]): number {
  return Math.max(...texts.map(({ length }) => length));
}
