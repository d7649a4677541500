import {
  type DecodeOptions,
  type DeviceUpdate,
  decodeMessage,
  type InputMessage,
} from '../../../../core/protocol/index.ts';
import type { Shape } from '../../../series/index.ts';
import { compile, type Example, isStateTopic } from './compile.ts';
import type { Template } from './template.ts';

export class Templates {
  readonly #decoding: DecodeOptions;
  readonly #countMax: number;
  readonly #byKey = new Map<string, Template>();
  /** The latest template for each topic kind, set of declarations and field list, so that similar devices need not compile again. */
  readonly #byForm = new Map<string, Template>();

  constructor(decoding: DecodeOptions, countMax: number) {
    this.#decoding = decoding;
    this.#countMax = countMax;
  }

  clear(): void {
    this.#byKey.clear();
    this.#byForm.clear();
  }

  /** Finds or compiles the example's template. Returns `full` at the cache's limit, and undefined if no template is possible. */
  of(example: Example, shape: Shape, matches: (template: Template) => boolean): Template | 'full' | undefined {
    const { topic } = example.message;
    const { input, basis } = example.update;
    // Includes the declared units in the cache key, since devices that send the same bytes may have declared different units.
    const declared = basis && JSON.stringify([basis.values, example.reading.convertedFrom]);
    const kind = [input, isStateTopic(topic), topic.slice(topic.lastIndexOf('/')), declared];
    const form = [...kind, ...shape.series.map(({ name }) => name)].join('\n');
    const latest = this.#byForm.get(form);
    if (latest !== undefined && matches(latest)) return latest;
    const compiled = compile(example, (message) => this.#tryDecode(message));
    if (compiled === undefined) return undefined;
    if (!this.#byKey.has(compiled.key) && this.#byKey.size >= this.#countMax) return 'full';
    const template = this.#byKey.getOrInsertComputed(compiled.key, () => compiled.template);
    if (this.#byForm.size >= this.#countMax) this.#byForm.clear();
    this.#byForm.set(form, template);
    return template;
  }

  #tryDecode(message: InputMessage): DeviceUpdate[] {
    try {
      return decodeMessage(message, this.#decoding);
    } catch {
      return [];
    }
  }
}
