import { join } from 'node:path';
import { freePorts } from '../../support/free-port.ts';

/** One member's ports and folder. */
export interface Place {
  name: string;
  /** HTTP on 127.0.0.1, with etcd's JSON gateway API. */
  clientPort: number;
  peerPort: number;
  folder: string;
}

/** The command that runs one member. */
export interface Command {
  file: string;
  args: readonly string[];
}

/** A system to measure. */
export interface Contender {
  label: string;
  commandOf(place: Place, all: readonly Place[]): Command;
}

export async function placesIn(folder: string, count: number): Promise<Place[]> {
  const ports = await freePorts(2 * count);
  return Array.from({ length: count }, (_, at) => {
    const name = `member-${at + 1}`;
    const [clientPort, peerPort] = ports.slice(2 * at) as [number, number];
    return { name, clientPort, peerPort, folder: join(folder, name) };
  });
}
