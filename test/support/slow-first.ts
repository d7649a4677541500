import { BaseSequencer, type TestSpecification } from 'vitest/node';

const SLOW =
  /\/test\/(integration|dashboards|package|cli|compatibility|damage|firmware-shim|docs)\/.*\.(long|full)\.test\.ts$/;

/** Starts the folders with the slowest files first, so that a run does not end with one busy worker. Vitest goes by file size. */
export class SlowFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => (SLOW.test(moduleId) ? 0 : 1);
    // Each project's files stay together, since a worker serves one project.
    return (await super.sort(files)).sort((a, b) => a.project.name.localeCompare(b.project.name) || rank(a) - rank(b));
  }
}
