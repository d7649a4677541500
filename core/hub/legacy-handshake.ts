import { type Channel, decrypt, deriveKey, encrypt, KEY_BYTES, KeyPair, type Protocol, TAG_BYTES } from './cipher.ts';

const PAYLOAD_AT = 2 * KEY_BYTES + TAG_BYTES;
const mix = (shared: Buffer, ...previous: Buffer[]): Buffer => deriveKey(shared, 'mix', Buffer.concat(previous));

/** The handshake of 0.4.0, used only with nodes of that release. It resembles Noise IK, but is no published protocol. */
export const legacy: Protocol = {
  type: 1,
  initiate(own, hubKey, payload) {
    const ephemeral = new KeyPair();
    const first = mix(ephemeral.dh(hubKey), hubKey, ephemeral.publicKey);
    const second = mix(own.dh(hubKey), first, own.publicKey);
    const identity = encrypt(deriveKey(first, 'hello'), 0n, own.publicKey);
    return {
      message: Buffer.concat([ephemeral.publicKey, identity, encrypt(deriveKey(second, 'hello'), 0n, payload)]),
      finish(response) {
        const theirs = response.subarray(0, KEY_BYTES);
        const channel = channelOf(mix(own.dh(theirs), mix(ephemeral.dh(theirs), second, theirs)), 'up', 'down');
        return { channel, plain: channel.decrypt(0, response.subarray(KEY_BYTES)) };
      },
    };
  },
  accept(hub, message) {
    const theirs = message.subarray(0, KEY_BYTES);
    const first = mix(hub.dh(theirs), hub.publicKey, theirs);
    const publicKey = decrypt(deriveKey(first, 'hello'), 0n, message.subarray(KEY_BYTES, PAYLOAD_AT));
    const second = mix(hub.dh(publicKey), first, publicKey);
    return {
      publicKey,
      payload: decrypt(deriveKey(second, 'hello'), 0n, message.subarray(PAYLOAD_AT)),
      respond(plain) {
        const ephemeral = new KeyPair();
        const third = mix(ephemeral.dh(theirs), second, ephemeral.publicKey);
        const channel = channelOf(mix(ephemeral.dh(publicKey), third), 'down', 'up');
        return { channel, response: Buffer.concat([ephemeral.publicKey, channel.encrypt(0, plain)]) };
      },
    };
  },
};

function channelOf(key: Buffer, sending: string, receiving: string): Channel {
  const [sendKey, receiveKey] = [deriveKey(key, sending), deriveKey(key, receiving)];
  return {
    encrypt: (counter, plain) => encrypt(sendKey, BigInt(counter), plain),
    decrypt: (counter, bytes) => decrypt(receiveKey, BigInt(counter), bytes),
  };
}
