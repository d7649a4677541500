import { isApplied } from './applied.ts';
import type { BrokerRecord, WillPacket } from './records.ts';

export interface Will extends WillPacket {
  clientId: string;
  brokerId: string;
  connection?: number | undefined;
  payload: Buffer;
  appliedPosition: number;
}

export class Wills extends Map<string, Will> {
  keep(position: number, record: BrokerRecord & { kind: 'will' }): void {
    const { clientId, brokerId, connection, payload } = record;
    if (isApplied(position, this.get(clientId))) return;
    this.set(clientId, { ...record.will, clientId, brokerId, connection, payload, appliedPosition: position });
  }

  /** Deletes a connection's will, but not that of a newer connection with the same client id. */
  spend(position: number, clientId: string, connection: number | undefined): void {
    const will = this.get(clientId);
    if (will === undefined || isApplied(position, will)) return;
    if (connection === undefined || will.connection === undefined || will.connection === connection) {
      this.delete(clientId);
    }
  }
}
