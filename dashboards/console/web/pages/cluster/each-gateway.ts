import type { Overview } from '../../../model/types.ts';
import { gateway, type RequestOptions } from '../../api.ts';

export interface Responses<Result> {
  results: { id: string; result: Result }[];
  error: Error | undefined;
}

export async function eachGateway<Result>(
  gateways: readonly Pick<Overview['gateways'][number], 'id'>[],
  route: string,
  options?: RequestOptions,
): Promise<Responses<Result>> {
  const separator = route.includes('?') ? '&' : '?';
  const outcomes = await Promise.allSettled(
    gateways.map(async ({ id }) => ({
      id,
      result: await gateway<Result>(`${route}${separator}gateway=${id}`, options),
    })),
  );
  const failures = outcomes.flatMap((outcome, index) =>
    outcome.status === 'rejected' ? [`Skipped ${gateways[index]!.id}: ${outcome.reason.message}`] : [],
  );
  return {
    results: outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? [outcome.value] : [])),
    error: failures.length === 0 ? undefined : new Error(failures.join(' ')),
  };
}
