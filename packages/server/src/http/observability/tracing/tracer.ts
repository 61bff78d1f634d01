// Distributed tracing (`--enable-distributed-tracing`). Exports a span to an OpenTelemetry collector for each unary RPC
// that the client has marked as sampled, and for a random sample of those without a trace context. If the collector is
// slow or unreachable, spans are dropped and RPCs are not delayed.
import { Throttle, messageOf } from '@distrokv/base';
import type { Env, Logger, Timer } from '@distrokv/env';
import { type Channel, type EndedCall, createChannel } from '@distrokv/grpc';
import { type Span, exportMethod, exportRequest } from './otlp.ts';
import type { TracingConfig } from '../../../common/config/config.ts';

const EXPORT_INTERVAL_MS = 5000;
const EXPORT_TIMEOUT_MS = 10_000;
const MAX_QUEUED_SPANS = 2048;
const WARN_INTERVAL_MS = 60_000;
/** The traceparent header (W3C Trace Context §3.2): version, trace ID, parent span ID and flags. */
const TRACEPARENT = /^[\da-f]{2}-([\da-f]{32})-([\da-f]{16})-([\da-f]{2})$/;

export class Tracer {
  readonly #env: Env;
  readonly #logger: Logger;
  readonly #config: TracingConfig;
  readonly #channel: Channel;
  readonly #timer: Timer;
  #spans: Span[] = [];
  #dropped = 0;
  readonly #warnings = new Throttle(WARN_INTERVAL_MS);

  constructor(env: Env, logger: Logger, config: TracingConfig) {
    this.#env = env;
    this.#logger = logger;
    this.#config = config;
    this.#channel = createChannel(config.address, { env });
    this.#timer = env.timers.every(EXPORT_INTERVAL_MS, () => void this.#send());
  }

  readonly record = ({ path, metadata, ms, status }: EndedCall): void => {
    const { random, clock } = this.#env;
    const [, trace, parent, flags = '00'] = TRACEPARENT.exec(metadata.get('traceparent') ?? '') ?? [];
    // The sampling rate is per million calls. In a trace context, the lowest bit of the flags means "sampled".
    const isSampled = trace === undefined ? random.chance(this.#config.samplingRate / 1e6) : Number.parseInt(flags, 16) % 2 === 1;
    if (!isSampled) return;
    if (this.#spans.length >= MAX_QUEUED_SPANS) {
      this.#dropped++;
      return;
    }
    const endMs = clock.wallMs();
    const traceId = trace === undefined ? random.bytes(16) : fromHex(trace);
    const parentId = parent === undefined ? undefined : fromHex(parent);
    this.#spans.push({ traceId, spanId: random.bytes(8), parentId, path, startMs: endMs - ms, endMs, status });
  };

  /** Exports the queued spans and closes the connection. */
  async close(): Promise<void> {
    this.#timer.cancel();
    await this.#send(1000);
    this.#channel.close();
  }

  async #send(timeoutMs = EXPORT_TIMEOUT_MS): Promise<void> {
    const spans = this.#spans;
    if (spans.length === 0) return;
    this.#spans = [];
    const { serviceName, instanceId } = this.#config;
    const resource = { 'service.name': serviceName, ...(instanceId !== undefined && { 'service.instance.id': instanceId }) };
    try {
      await this.#channel.unary(exportMethod, exportRequest(resource, spans), { timeoutMs });
    } catch (error) {
      this.#dropped += spans.length;
      this.#warn(messageOf(error));
    }
  }

  #warn(reason: string): void {
    if (!this.#warnings.admit(this.#env.clock.monotonicMs())) return;
    this.#logger.warn('failed to export traces to the collector', { collector: this.#config.address, reason, lost: this.#dropped });
    this.#dropped = 0;
  }
}

function fromHex(digits: string): Uint8Array {
  return Uint8Array.from(digits.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
}
