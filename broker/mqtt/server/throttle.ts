import type { FairIntake } from '../../feed/index.ts';
import { clientIdOf } from '../../session-migration/index.ts';
import type { Connection } from './connection.ts';

/** Reads a connection only within its share of the intake. */
export function throttle(connection: Connection, intake: FairIntake): void {
  const { client, stream } = connection;
  const share = intake.open({
    describe: () => ({ account: connection.identity?.username ?? '', clientId: clientIdOf(client.id) }),
    resume: () => stream.unthrottle(),
    keepAlive: () => client._keepaliveTimer?.refresh(),
  });
  connection.share = share;
  // A gateway's fetches, which drain the backlog, arrive on its connection.
  stream.allowedBytes = () =>
    connection.identity?.role === 'gateway' ? Number.POSITIVE_INFINITY : share.allowedBytes();
  stream.once('close', () => intake.close(share));
}
