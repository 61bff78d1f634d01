// Transcodes a streamed response a part at a time, so that the gateway never holds all of a large revision's events.
//
// The first part has the response's plain fields, and each of the others has elements of the same repeated field. Every
// part is a valid message, so it is transcoded like one, and the texts are spliced:
//
//   part     its line                        what is sent
//   first    {"result":{"header":{…}}}       {"result":{"header":{…}
//   second   {"result":{"events":[a,b]}}     ,"events":[a,b
//   others   {"result":{"events":[c,d]}}     ,c,d
//   (end)                                    ]}}
import type { MessageParts } from '@distrokv/grpc';
import { BrokenConnection } from '../../common/network/http-responses.ts';
import type { LongChunk } from '../../common/network/http-types.ts';

const OPENING = '{"result":{';
const CLOSING = '}}\n';

/**
 * `lineOf` returns the line of a message, which must be ASCII. `onSent` is called after the last piece. If the call ends
 * before that, the pieces throw BrokenConnection, because a response that has begun cannot be taken back.
 */
export function longResponse(message: MessageParts, lineOf: (part: Uint8Array) => string, onSent: () => void): LongChunk {
  async function* transcode(): AsyncIterable<string> {
    for (let i = 0; i < message.count; i++) {
      const line = lineOf(await message.read(i).catch(() => Promise.reject(new BrokenConnection())));
      if (i === 0) yield line.slice(0, -CLOSING.length);
      else yield `,${line.slice(i === 1 ? OPENING.length : line.indexOf('[') + 1, -`]${CLOSING}`.length)}`;
    }
    yield `]${CLOSING}`;
  }
  return {
    async measure() {
      let length = 0;
      for await (const piece of transcode()) length += piece.length;
      return length;
    },
    async *pieces() {
      yield* transcode();
      onSent();
    },
  };
}
