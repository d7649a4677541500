import { count, duration, oneLine } from '../../core/command/output.ts';
import type { BrokerHealth } from '../../core/protocol/index.ts';

export function intakeLines(brokers: readonly BrokerHealth[]): string[] {
  return brokers.flatMap(({ node, intake }) => {
    if (intake === undefined || intake.throttledClients === 0) return [];
    const { throttled, throttledClients, backlogMessages, backlogAgeMs } = intake;
    const backlog = `${count(backlogMessages)} messages, ${duration(backlogAgeMs)} old`;
    const unlisted = throttledClients - throttled.length;
    return [
      `${node} throttles devices that publish faster than the gateways ingest (backlog: ${backlog}):`,
      ...throttled.map(
        ({ device, clientId, account, forMs }) =>
          `  ${oneLine(device)}, for ${duration(forMs)} (client ${oneLine(clientId)}, account ${oneLine(account)})`,
      ),
      ...(unlisted > 0 ? [`  and ${count(unlisted)} more`] : []),
    ];
  });
}
