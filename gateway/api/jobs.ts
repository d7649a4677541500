import type { FastifyPluginAsync } from 'fastify';
import type { JobsView } from '../jobs/scheduler/index.ts';
import { answerErrors } from './coordination/index.ts';
import { requireOperator } from './require-operator.ts';

/** What the routes need of the jobs of a site. */
export interface JobsApi {
  view(): Promise<JobsView>;
  /** Throws JOB_UNKNOWN, JOB_RUNNING, and JOBS_ELSEWHERE where this gateway does not lead. */
  runNow(name: string): { startedAtMs: number };
}

/** GET tells of every job when it ran and will run; POST :name/run (operators alone, at the leader) begins a run and does not wait for its end. */
export function jobsRoutes(jobs: JobsApi): FastifyPluginAsync {
  return async (scope) => {
    answerErrors(scope);
    scope.get('', () => jobs.view());
    scope.post<{ Params: { name: string } }>('/:name/run', async (request, reply) => {
      requireOperator(request);
      return reply.code(202).send(jobs.runNow(request.params.name));
    });
  };
}
