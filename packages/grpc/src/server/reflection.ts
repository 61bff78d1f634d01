// gRPC server reflection (v1), which lets clients without .proto files, such as grpcurl, discover the services.
import { unreachable } from '@distrokv/base';
import { type FileDescriptor, fileDescriptors, reflection as pb } from '@distrokv/proto';
import { StatusCode } from '../status.ts';
import type { Server } from '../types/server.ts';

type MessageResponse = NonNullable<pb.ServerReflectionResponse['messageResponse']>;

/** Adds the reflection service to `server`. It also lists services that are added later. */
export function addReflection(server: Server): void {
  server.addService(pb.ServerReflection, {
    async serverReflectionInfo(call) {
      for await (const request of call.requests) {
        const response = { validHost: request.host, originalRequest: request, messageResponse: respond(server, request) };
        if (!call.send(response)) await call.writable();
      }
    },
  });
}

function respond(server: Server, { messageRequest: request }: pb.ServerReflectionRequest): MessageResponse {
  switch (request?.case) {
    case 'listServices':
      return { case: 'listServicesResponse', value: { service: server.services.map((name) => ({ name })) } };
    case 'fileByFilename':
      return fileWithImports(
        fileDescriptors.find(({ name }) => name === request.value),
        `File not found: ${request.value}`,
      );
    case 'fileContainingSymbol': {
      const symbol = request.value;
      return fileWithImports(
        fileDescriptors.find(({ symbols }) => symbols.includes(symbol)),
        `Symbol not found: ${symbol}`,
      );
    }
    case 'fileContainingExtension':
      return notFound(`${request.value.containingType} has no extensions`);
    case 'allExtensionNumbersOfType':
      return notFound(`${request.value} has no extensions`);
    case undefined:
      return {
        case: 'errorResponse',
        value: { errorCode: StatusCode['invalid-argument'], errorMessage: 'the reflection request is empty' },
      };
    default:
      return unreachable(request, 'reflection request');
  }
}

/** Returns a file's descriptor with those of its transitive imports, so that the client needs only one request. */
function fileWithImports(file: FileDescriptor | undefined, notFoundMessage: string): MessageResponse {
  if (file === undefined) return notFound(notFoundMessage);
  const found = new Set([file]);
  for (const each of found) for (const name of each.imports) for (const other of fileDescriptors) if (other.name === name) found.add(other);
  return { case: 'fileDescriptorResponse', value: { fileDescriptorProto: [...found].map(({ base64 }) => Buffer.from(base64, 'base64')) } };
}

function notFound(errorMessage: string): MessageResponse {
  return { case: 'errorResponse', value: { errorCode: StatusCode['not-found'], errorMessage } };
}
