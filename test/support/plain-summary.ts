import type { Reporter, TestCase, TestModule, Vitest } from 'vitest/node';
import { UNMARKED } from './tier.ts';

/** Ends a run with what was skipped and why, and with one plain line of totals for tools that read the log. */
export default class PlainSummary implements Reporter {
  #vitest!: Vitest;

  onInit(vitest: Vitest): void {
    this.#vitest = vitest;
  }

  onTestRunEnd(modules: readonly TestModule[]): void {
    const tests = modules.flatMap((module) => [...module.children.allTests()]);
    const { passed = [], failed = [], skipped = [] } = Object.groupBy(tests, (test) => test.result().state);
    // Also count files that could not be loaded or whose setup failed, since they have no failed test.
    const broken = modules.filter(
      (module) => module.state() === 'failed' && !failed.some((test) => test.module === module),
    );
    const pattern = this.#vitest.config.testNamePattern;
    const { left = [], lacking = [] } = Object.groupBy(skipped, ({ fullName }) =>
      pattern?.test(fullName) === false ? 'left' : 'lacking',
    );
    const lines = pattern && pattern.source !== UNMARKED.source ? [] : skippedLines(lacking);
    if (pattern?.source === UNMARKED.source && left.length > 0)
      lines.push(`Left to npm run test:full: ${left.length} tests marked [full].`);
    if (!this.#vitest.projects.some(({ name }) => name.startsWith('long'))) {
      lines.push('Not run: the slow tests (npm run test:long) and the sweeps (npm run test:full).');
    }
    lines.push(`${passed.length} passed, ${failed.length + broken.length} failed, ${skipped.length} skipped`);
    process.stdout.write(`\n${lines.join('\n')}\n`);
  }
}

function skippedLines(skipped: readonly TestCase[]): string[] {
  return [...Map.groupBy(skipped, reasonOf)].flatMap(([reason, tests]) => [
    `Skipped: ${reason}`,
    ...[...Map.groupBy(tests, ({ module }) => module.relativeModuleId)].map(
      ([file, { length }]) => `  ${file} (${length})`,
    ),
  ]);
}

/** The note given to `skip()`, else the "(needs …)" that ends the title of the test or of a suite, else the whole title. */
function reasonOf(test: TestCase): string {
  const result = test.result();
  const note = result.state === 'skipped' ? result.note : undefined;
  return note ?? /\((needs .*?)\)(?: > |$)/s.exec(test.fullName)?.[1] ?? test.fullName;
}
