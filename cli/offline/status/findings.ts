import { isDeviceProblem } from '../../../core/protocol/index.ts';
import { type Problem, reportedProblems, type SiteFacts, verdictOf } from '../../../core/protocol/verdict.ts';

const linesOf = (problems: Problem[]): string[] => [...new Set(problems.flatMap(({ line }) => line ?? []))];

export const problemsOf = (mesh: SiteFacts): string[] => linesOf([...reportedProblems(mesh)]);

const isWarning = (problem: Problem): boolean =>
  isDeviceProblem(problem) || ['READINGS_REJECTED', 'SINGLE_COPY', 'DISK_FILLING'].includes(problem.code);

/** Faults that fail `status` although every process responds, each with the next step for the operator. Warnings come last. */
export const findingsOf = (mesh: SiteFacts): string[] =>
  linesOf(verdictOf(mesh).sort((a, b) => Number(isWarning(a)) - Number(isWarning(b))));
