export { decodeWatermark, encodeWatermark } from './content.ts';
export { WatermarkPublisher } from './publisher.ts';
export { SettledTime } from './settled-time.ts';
export { TransportWatermarks } from './transport-watermarks.ts';
export type { Watermarks } from './watermarks.ts';
