import type { Reporter, TestModule } from 'vitest/node';

/** Print the summary only for runs of at least this many files, since a run of one folder needs none. */
const FILES_MIN = 50;
const SLOWEST = 15;
const MS_PER_S = 1_000;

/** Reports a full run's time by project, and the slowest files. Files run in parallel, so the sums exceed the elapsed time. */
export default class TimeSummary implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    if (modules.length < FILES_MIN) return;
    const timed = modules.map((module) => {
      const took = module.diagnostic();
      const startMs = took.environmentSetupDuration + took.prepareDuration + took.setupDuration + took.collectDuration;
      return { project: module.project.name, file: module.relativeModuleId, testsMs: took.duration, startMs };
    });
    const lines = [...Map.groupBy(timed, ({ project }) => project)].map(([project, files]) => {
      const seconds = (pick: (file: (typeof timed)[number]) => number): string =>
        (files.reduce((sum, file) => sum + pick(file), 0) / MS_PER_S).toFixed(0);
      return `${project}: ${files.length} files, ${seconds(({ testsMs }) => testsMs)} s of tests, ${seconds(({ startMs }) => startMs)} s to load them`;
    });
    const slowest = timed.toSorted((a, b) => b.testsMs - a.testsMs).slice(0, SLOWEST);
    for (const { project, file, testsMs } of slowest) {
      lines.push(`${(testsMs / MS_PER_S).toFixed(1).padStart(7)} s  ${file} (${project})`);
    }
    process.stdout.write(`\n${lines.join('\n')}\n`);
  }
}
