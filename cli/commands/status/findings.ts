import { type Problem, reportedProblems, verdictOf } from '../../../core/protocol/verdict.ts';
import type { MeshStatus } from './status.ts';

type Parts = Pick<MeshStatus, 'brokers' | 'gateways'> & Partial<MeshStatus>;

const linesOf = (problems: Problem[]): string[] => [...new Set(problems.flatMap(({ line }) => line ?? []))];

export const problemsOf = (mesh: Parts): string[] => linesOf([...reportedProblems(mesh)]);

/** Faults that fail `status` although every process responds, each with the next step for the operator. */
export const findingsOf = (mesh: Parts): string[] => linesOf(verdictOf(mesh));
