export {
  CHUNK_BYTES_MAX,
  decodeFrame,
  encodeHead,
  type Frame,
  REASON_BYTES_MAX,
  STREAM_WINDOW_BYTES,
} from './frames.ts';
export {
  decodeHandshake,
  encodeHandshake,
  type HandshakeFrame,
  type HandshakeResult,
  hello,
  onHello,
  onHelloReply,
} from './handshake.ts';
export {
  FRAME_BYTES_MAX,
  frameFault,
  HANDSHAKE_FRAME_BYTES_MAX,
  lengthPrefix,
} from './protocol.ts';
