import { type ConsoleCall, type ConsoleOperation, gateway } from '../../api.ts';

export async function eachGateway<Op extends ConsoleOperation>(
  gateways: readonly { id: string }[],
  op: Op,
  call: ConsoleCall<Op>,
) {
  const outcomes = await Promise.allSettled(
    gateways.map(async ({ id }) => ({ id, result: await gateway(op, { ...call, gateway: id }) })),
  );
  const failures = outcomes.flatMap((outcome, index) =>
    outcome.status === 'rejected' ? [`Skipped ${gateways[index]!.id}: ${outcome.reason.message}`] : [],
  );
  return {
    results: outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? [outcome.value] : [])),
    error: failures.length === 0 ? undefined : new Error(failures.join(' ')),
  };
}
