export { decryptDestinations, describeDestinations, encryptDestinations, sendTo } from './destinations.ts';
export { DeliveryError } from './message.ts';
