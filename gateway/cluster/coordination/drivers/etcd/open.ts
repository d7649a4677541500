import type { IOptions } from 'etcd3';
import type { Clock } from '../../../../../core/time/index.ts';
import type { Coordinator } from '../../types.ts';
import type { CallerDeps } from './caller.ts';
import type { EtcdDriverConfig } from './config.ts';
import { EtcdCoordinator } from './coordinator.ts';
import { credentialsOf, renewOutdatedTokens } from './credentials.ts';
import { KeySpace } from './key-space.ts';
import { RestingMembers } from './resting-members.ts';

/** A member that has gone silent is noticed after the sum of both, ms. etcd allows a ping every 5 s. */
const PING_INTERVAL_MS = 5_000;
const PING_TIMEOUT_MS = 3_000;

/** Loads etcd3, which nobody else needs. Nothing is sent before the first call. Rejects with CONFIG_INVALID for a bad PEM file. */
export async function openEtcdCoordinator(config: EtcdDriverConfig, deps: CallerDeps): Promise<Coordinator> {
  const { Etcd3 } = await import('etcd3');
  const client = new Etcd3(await clientOptions(config, deps.clock));
  return new EtcdCoordinator(client, new KeySpace(config.prefix), deps);
}

async function clientOptions(config: EtcdDriverConfig, clock: Clock): Promise<IOptions> {
  const resting = new RestingMembers(clock);
  return {
    // etcd3 would take a trailing slash for a part of the address.
    hosts: config.endpoints.map((endpoint) => new URL(endpoint).origin),
    ...(await credentialsOf(config, clock)),
    faultHandling: { host: (host) => resting.policyOf(host), global: NO_POLICY },
    grpcOptions: {
      callInvocationTransformer: renewOutdatedTokens,
      // grpc-js would refuse answers of more than 4 MB.
      'grpc.max_receive_message_length': -1,
      'grpc.keepalive_time_ms': PING_INTERVAL_MS,
      'grpc.keepalive_timeout_ms': PING_TIMEOUT_MS,
      // A member that comes back is found again at once, not after gRPC's two minutes at most.
      'grpc.initial_reconnect_backoff_ms': 100,
      'grpc.min_reconnect_backoff_ms': 100,
      'grpc.max_reconnect_backoff_ms': 1_000,
    },
  };
}

type Policy = NonNullable<NonNullable<IOptions['faultHandling']>['global']>;

/** No retries: what may be tried again is decided by the Caller. etcd3 asks a policy for nothing but execute(). */
const NO_POLICY = { execute: async (call: () => unknown) => call() } as unknown as Policy;
