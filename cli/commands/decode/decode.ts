import { buffer } from 'node:stream/consumers';
import { io } from '../../../core/base/command/io.ts';
import { printResult } from '../../../core/base/command/output.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { type ExplainOptions, explainLocally } from '../../offline/dry-runs/explain.ts';
import { explanationText } from '../../views/explanation.ts';
import { hexBytes, type RuleOptions, ruleOf } from '../input/request.ts';

type Options = RuleOptions & ExplainOptions & { json: boolean };

export async function decode(topic: string, text: string, options: Options): Promise<number> {
  if (topic === '' || /[+#]/.test(topic)) throw new LatticeError('USAGE', 'Give a topic without wildcards.');
  const typed = text === '-' ? await buffer(io().stdin) : Buffer.from(text);
  const payload = options.hex ? hexBytes(typed.toString()) : typed;
  const result = await explainLocally(topic, payload, await ruleOf(options), options);
  printResult(options.json, result, explanationText);
  return result.outcome === 'accepted' ? EXIT.ok : EXIT.failed;
}
