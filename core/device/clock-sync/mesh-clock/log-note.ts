import type { FollowerNote } from '../mesh-time/index.ts';

type LogMethod = (fields: object, text: string) => void;

const TEXTS = {
  synchronised: ['info', 'synchronized with the mesh'],
  setForwards: ['warn', 'the clock was far behind mesh time and was stepped forward'],
  setBack: ['warn', 'the clock was far ahead of mesh time and was stepped back'],
  silent: ['warn', 'no mesh time source is reachable'],
  heardAgain: ['info', 'a mesh time source is reachable again'],
} as const satisfies Record<FollowerNote['kind'], [string, string]>;

export function logNote(log: { info: LogMethod; warn: LogMethod }, { kind, ...fields }: FollowerNote): void {
  const [level, text] = TEXTS[kind];
  log[level](fields, text);
}
