import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { clientsQuerySchema, listedClientSchema } from '../protocol/mqtt/clients.ts';

export const CLIENTS = {
  list: operation('GET /clients', "Up to 100 connected MQTT clients. Only operators see users' connections.", {
    console: true,
    query: clientsQuerySchema.pick({ query: true }),
    response: z.object({
      clients: z.array(listedClientSchema),
      total: z.int().describe('The matching clients of the brokers that responded.'),
      unreachable: z.array(z.string()).describe('Brokers that did not respond.'),
    }),
  }),
};
