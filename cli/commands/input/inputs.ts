import { oneLine, printResult, table } from '../../../core/base/command/output.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { filterOf, ruleOptions, sourceOf } from '../../../core/inputs/index.ts';
import { type AddResult, INPUTS } from '../../../core/operations/inputs.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { explanationText } from '../../views/explanation.ts';
import { unreadTable } from '../../views/unread-topics.ts';
import { hexBytes, type RuleOptions, ruleOf } from './request.ts';

interface Options {
  data: string;
  json: boolean;
}

interface AddOptions extends Options, RuleOptions {
  sample?: string;
  dryRun: boolean;
}

export async function listInputs(options: Options): Promise<number> {
  const view = await callSite(options, INPUTS.list);
  const rows = [...view.configured.map((rule) => ({ rule, by: '(settings)' })), ...view.rules].map(({ rule, by }) => {
    return [rule.topic, rule.format, ruleOptions(rule), by];
  });
  return print(options, view, [
    rows.length === 0 ? 'No rules.' : table(['RULE', 'FORMAT', 'OPTIONS', 'ADDED BY'], rows),
    unreadTable(view),
    ...view.unreachable.map((broker) => `No response from ${broker}; the list may be incomplete.`),
  ]);
}

export async function addInput(topic: string, options: AddOptions): Promise<number> {
  const { sample, hex, dryRun } = options;
  const given = hex ? { sampleBase64: hexBytes(sample ?? '').toString('base64') } : { sample };
  const body = { rule: { topic, ...(await ruleOf(options)) }, ...given, dryRun };
  const result: AddResult = await callSite(options, INPUTS.add, { body });
  const { rule, previews, isReplacement } = result;
  const verb = dryRun ? `Would ${isReplacement ? 'change' : 'add'}` : isReplacement ? 'Changed' : 'Added';
  const hasNoSample = previews.length === 0 && rule.format !== 'ignore';
  return print(options, { ...result, dryRun }, [
    oneLine(`${verb} the rule for ${rule.topic}: format ${rule.format} ${ruleOptions(rule)}`.trim(), 1_000),
    ...previews.map(({ topic, sample = '', result }) => {
      return `Topic   ${oneLine(topic, 1_000)}\nPayload ${oneLine(sample, 72)}\n${explanationText(result)}`;
    }),
    ...(hasNoSample ? ['There is no message to preview; give one with --sample.'] : []),
    ...(dryRun ? [] : laterLines(result)),
  ]);
}

export async function printSource(topic: string, options: Options): Promise<number> {
  const view = await callSite(options, INPUTS.sources);
  const rules = [...view.configured, ...view.rules.map(({ rule }) => rule)];
  const rule = rules.find((each) => filterOf(each.topic) === filterOf(topic) && sourceOf(each));
  if (!rule) throw new LatticeError('USAGE', `No rule for ${topic} has a codec or a .proto file.`);
  return print(options, { rule }, [sourceOf(rule).replace(/\n$/, '')]);
}

export async function removeInput(topic: string, options: Options): Promise<number> {
  const result = await callSite(options, INPUTS.remove, { body: { topic } });
  return print(options, result, [`Removed the rule for ${oneLine(result.rule.topic, 1_000)}.`, ...laterLines(result)]);
}

function laterLines({ unreachable }: { unreachable: string[] }): string[] {
  return unreachable.map((broker) => `${broker} is offline, and applies this once it is back.`);
}

function print({ json }: Options, result: object, sections: string[]): number {
  return printResult(json, result, sections.join('\n\n'));
}
