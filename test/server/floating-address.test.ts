import { endianness } from 'node:os';
import { expect, it } from 'vitest';
import { connectionsTo } from '../../server/floating-address.ts';

const MAPPED = '0000000000000000FFFF0000';
const TABLE = `  sl  local_address rem_address   st tx_queue rx_queue
   0: 00000000:075B 00000000:0000 0A 00000000:00000000
   1: 320200C0:075B 640200C0:D431 01 00000000:00000000
   2: 320200C0:075B 640200C0:D432 06 00000000:00000000
   3: 010200C0:075B 640200C0:D433 01 00000000:00000000
   4: 010200C0:D434 320200C0:075B 01 00000000:00000000
1000: ${MAPPED}320200C0:1F90 ${MAPPED}650200C0:0400 01 00000000:00000000
1001: 000000FD0000000000000000320200C0:075B 000000FD000000000000000002000000:0401 01 00000000:00000000
`;

it.runIf(endianness() === 'LE')(
  'lists the established connections to one address, also of a dual-stack listener',
  () => {
    expect(connectionsTo('192.0.2.50', TABLE)).toEqual(['1883 192.0.2.100 54321', '8080 192.0.2.101 1024']);
  },
);
