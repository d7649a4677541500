import { count, printResult } from '../../../core/base/command/output.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { SHADOWS } from '../../../core/operations/desired-state.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { selectedAmong } from '../../clients/selection.ts';
import { type ShadowOptions, shadowLines, updateOf } from './shadow.ts';

type Options = ShadowOptions & { where?: string[]; dryRun?: boolean };

function select({ data, site, where = [] }: Options, pattern: string | undefined) {
  if (pattern === undefined && where.length === 0) throw new LatticeError('USAGE', 'Specify a device or --where.');
  return selectedAmong({ data }, where, pattern === undefined ? [] : [pattern], site === undefined ? [] : [site]);
}

/** Exit code 1 if a shadow is missing or has a conflict. */
export async function getSelected(options: Options, pattern: string | undefined): Promise<number> {
  const { terms: where } = await select(options, pattern);
  const all = await callSite(options, SHADOWS.listMatching, { query: { where } });
  const texts = all.map(({ device, shadow }) =>
    [device, ...(shadow ? shadowLines(shadow) : ['No shadow.'])].join('\n'),
  );
  printResult(options.json, all, texts.join('\n\n'));
  return all.every(({ shadow }) => shadow && !shadow.conflicts) ? EXIT.ok : EXIT.failed;
}

/** `words` are settings and their values, after a name pattern if their number is odd. */
export async function setSelected(options: Options, words: string[]): Promise<number> {
  const hasPattern = !options.where || words.length % 2 === 1;
  const update = updateOf(words.slice(Number(hasPattern)));
  const { terms: where } = await select(options, hasPattern ? words[0] : undefined);
  const { dryRun = false } = options;
  const result = await callSite(options, SHADOWS.updateMatching, { body: { ...update, where, dryRun } });
  const { length } = result.devices;
  const text = `${dryRun ? 'Would change' : 'Changed'} the desired state of ${count(length)} ${length === 1 ? 'device' : 'devices'}.`;
  return printResult(options.json, result, text);
}
