import { randomBytes, X509Certificate } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect } from 'node:tls';
import { connectAsync, type IClientOptions } from 'mqtt';
import { expect } from 'vitest';
import { z } from 'zod';
import { linkKey } from '../../../../broker/federation/wire/index.ts';
import { basicAuthHeader, derivedPassword } from '../../../../core/auth/index.ts';
import { codeOf } from '../../../../core/base/errors/index.ts';
import type { TlsFiles } from '../../../../core/base/files/index.ts';
import * as time from '../../../../core/device/clock-sync/mesh-time/follow/packet.ts';
import { pinnedTo, readTlsFiles } from '../../../../core/net/links/index.ts';
import { readSecrets } from '../../../../core/site/local-mesh/index.ts';
import { type NodeRequest, nodeRequest } from '../../../../core/site/local-mesh/node-client.ts';
import { type NodeState, ownRecord, readState } from '../../../../server/folder.ts';
import { apiAddress, type NodeRecord, partId, portsOf } from '../../../../server/roster.ts';
import { decodeToken } from '../../../../server/tokens.ts';
import { Gateways } from '../../../gateway/cluster/transport/gateways.ts';
import type { TestMesh } from '../../../support/mesh.ts';
import { linkAs } from '../../../support/node-links.ts';

export type Login = { username: string; password: string };
/** Whether each listener accepted a credential. */
export type Verdicts = Record<string, boolean>;

/** Presents credentials to the listeners of one node of a test's site. Any outcome other than a yes or a no throws. */
export class Listeners {
  readonly console: string;
  readonly gateway: string;
  readonly #node: TestMesh;
  readonly #state: NodeState;
  readonly #own: NodeRecord;
  readonly #ports: ReturnType<typeof portsOf>;

  static async of(node: TestMesh): Promise<Listeners> {
    return new Listeners(node, (await readState(node.dataDir)) as NodeState);
  }

  private constructor(node: TestMesh, state: NodeState) {
    this.#node = node;
    this.#state = state;
    this.#own = ownRecord(state);
    this.#ports = portsOf(this.#own);
    this.console = `http://127.0.0.1:${this.#ports.console.port}`;
    this.gateway = `http://127.0.0.1:${this.#ports.gateway.port}`;
  }

  async password({ username, password }: Login): Promise<Verdicts> {
    const { broker, store } = this.#ports;
    const headers = { authorization: basicAuthHeader(username, password) };
    return {
      ...(await this.mqtt({ username, password })),
      brokerHttp: await this.http(`http://127.0.0.1:${broker.metricsPort}/metrics`, { headers }),
      gateway: await this.http(`${this.gateway}/v1/admin/keys`, { headers }),
      store: await this.http(`http://127.0.0.1:${store.port}/query?q=SHOW+DATABASES`, { headers }),
      console: await this.http(`${this.console}/api/session`, { headers }),
      nodeApi: (await this.api('/v1/nodes', { headers })) !== undefined,
    };
  }

  async mqtt(options: Pick<IClientOptions, 'username' | 'password' | 'cert' | 'key'>): Promise<Verdicts> {
    const { port, wsPort } = this.#ports.broker;
    const accepts = (url: string): Promise<boolean> =>
      connectAsync(url, { ...options, ca: String(this.#node.endpoints.ca), reconnectPeriod: 0 }, false).then(
        (client) => client.endAsync().then(() => true),
        (error) => ([4, 5].includes(error.code) ? false : Promise.reject(error)),
      );
    return {
      mqtt: await accepts(`mqtt://127.0.0.1:${port}`),
      mqtts: await accepts(`mqtts://127.0.0.1:${port}`),
      ws: await accepts(`ws://127.0.0.1:${wsPort}`),
      wss: await accepts(`wss://127.0.0.1:${wsPort}`),
    };
  }

  async http(url: string, init: RequestInit = {}, refusals = [401, 403]): Promise<boolean> {
    const response = await fetch(url, { ...init, redirect: 'manual' });
    const text = await response.text();
    if (response.status < 400 || refusals.includes(response.status)) return response.status < 400;
    throw new Error(`${url} returned ${response.status}: ${text}`);
  }

  async upload(path: string): Promise<Verdicts> {
    const url = `http://127.0.0.1:${this.#ports.broker.port}${path}`;
    return {
      upload: await this.http(
        url,
        {
          method: 'POST',
          body: JSON.stringify([
            {
              values: [1],
              dsnames: ['value'],
              dstypes: ['gauge'],
              time: Date.now() / 1_000,
              host: 'station',
              plugin: 'load',
              type: 'load',
            },
          ]),
        },
        [401, 403, 404],
      ),
    };
  }

  /** Undefined if the node's API refuses the credential. */
  api(path: string, options: Omit<NodeRequest<unknown>, 'schema'>): Promise<unknown> {
    const trust = { ca: this.#node.endpoints.ca, ...pinnedTo(this.#own.keyPin) };
    return nodeRequest(`https://${apiAddress(this.#own)}${path}`, { ...options, ...trust, schema: z.unknown() }).catch(
      (error) => (/^(AUTH_FAILED|TOKEN_)/.test(codeOf(error)) ? undefined : Promise.reject(error)),
    );
  }

  /** Does not use the token up. */
  async token(token: string): Promise<Verdicts> {
    return {
      nodeApi: (await this.api('/v1/join/offline', { body: { secret: decodeToken(token).secret } })) !== undefined,
    };
  }

  /** A refused request gets no response, so one with the current key follows it, and the first response decides. */
  async time(siteKey: string): Promise<Verdicts> {
    const socket = createSocket('udp4');
    const keyOf = (key: string) => time.timePacketKey(derivedPassword(key, 'device', 'clock'));
    const ids = [siteKey, String(readSecrets(this.#node.dataDir)?.siteKey)].map((key) => {
      const id = randomBytes(8).toString('hex');
      socket.send(
        time.encodeQuestionPacket('clock', { id, t1Ms: 0 }, keyOf(key)),
        this.#ports.gateway.port,
        '127.0.0.1',
      );
      return id;
    });
    const [bytes] = await once(socket, 'message').finally(() => socket.close());
    const decoded = time.decodeAnswerPacket(bytes, 'clock', keyOf(siteKey));
    return { time: 'answer' in decoded && decoded.answer.id === ids[0] };
  }

  /** The ports between nodes, in the name of the site's other node. */
  async peer(filesOf: (name: string) => Promise<TlsFiles>, siteKey: string): Promise<Verdicts> {
    const other = this.#state.nodes.find((node) => node !== this.#own) as NodeRecord;
    const [files, name, gateways] = [
      await filesOf(`node-${other.number}`),
      partId(this.#own, 'gateway'),
      new Gateways(),
    ];
    const certificates = { ...readTlsFiles(files), keyPins: { [name]: this.#own.keyPin } };
    const transport = await gateways.open({ site: 'home', name: partId(other, 'gateway') }, { siteKey, certificates });
    transport.setPeer({ name, host: this.#own.host, port: this.#ports.gateway.peerPort });
    await expect.poll(() => transport.isUp(name) || transport.peers()[0]?.lastError).toBeTruthy();
    const gatewayPeer = transport.isUp(name);
    await gateways.close();
    const body = { siteId: this.#state.siteId, nodes: [], version: '', settingsHash: '' };
    return {
      gatewayPeer,
      brokerLink: (await linkAs(this.#own, partId(other, 'broker'), files, linkKey(siteKey))) === 'accepted',
      nodeApi: (await this.api('/v1/sync', { ...readTlsFiles(files), body })) !== undefined,
    };
  }

  /** The certificate that devices are shown. */
  async certificate(): Promise<X509Certificate> {
    const socket = connect({ host: '127.0.0.1', port: this.#ports.broker.port, ca: this.#node.endpoints.ca });
    await once(socket, 'secureConnect');
    const certificate = new X509Certificate(socket.getPeerCertificate().raw);
    socket.destroy();
    return certificate;
  }
}
