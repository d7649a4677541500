import type { IOptions } from 'etcd3';
import type { Clock } from '../../../../../core/base/time/index.ts';
import type { Coordinator } from '../../../../../core/coordination/types.ts';
import type { CallerDeps } from './caller.ts';
import type { EtcdDriverConfig } from './config.ts';
import { EtcdCoordinator } from './coordinator.ts';
import { credentialsOf, omitAddressAsServerName, renewOutdatedTokens } from './credentials.ts';
import { KeySpace } from './key-space.ts';
import { MemberBackoff } from './member-backoff.ts';

/** An unresponsive member is detected after the interval plus the timeout. etcd allows a ping every 5 s. */
const PING_INTERVAL_MS = 5_000;
const PING_TIMEOUT_MS = 3_000;

/** Loads etcd3 on demand. Nothing is sent before the first call. Rejects with CONFIG_INVALID for a bad PEM file. */
export async function openEtcdCoordinator(config: EtcdDriverConfig, deps: CallerDeps): Promise<Coordinator> {
  const { Etcd3 } = await import('etcd3');
  const client = new Etcd3(await clientOptions(config, deps.clock));
  omitAddressAsServerName(client);
  return new EtcdCoordinator(client, new KeySpace(config.prefix), deps);
}

async function clientOptions(config: EtcdDriverConfig, clock: Clock): Promise<IOptions> {
  const resting = new MemberBackoff(clock);
  return {
    // Pass only each URL's origin, since etcd3 would treat a trailing slash as part of the address.
    hosts: config.endpoints.map((endpoint) => new URL(endpoint).origin),
    ...(await credentialsOf(config, clock)),
    faultHandling: { host: (host) => resting.policyOf(host), global: NO_POLICY },
    grpcOptions: {
      callInvocationTransformer: renewOutdatedTokens,
      // Remove the response size limit: by default, grpc-js rejects responses over 4 MB.
      'grpc.max_receive_message_length': -1,
      'grpc.keepalive_time_ms': PING_INTERVAL_MS,
      'grpc.keepalive_timeout_ms': PING_TIMEOUT_MS,
      // Reconnect quickly to a recovered member; gRPC's default backoff reaches two minutes.
      'grpc.initial_reconnect_backoff_ms': 100,
      'grpc.min_reconnect_backoff_ms': 100,
      'grpc.max_reconnect_backoff_ms': 1_000,
    },
  };
}

type Policy = NonNullable<NonNullable<IOptions['faultHandling']>['global']>;

/** No retries: the Caller decides what to retry. etcd3 calls only execute() on a policy. */
const NO_POLICY = { execute: async (call: () => unknown) => call() } as unknown as Policy;
