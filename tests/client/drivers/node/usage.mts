// The package's types as a program sees them. run.py checks this file as an ES module and as CommonJS.
import { DynamoDBClient, GetItemCommand } from "@aws-sdk/client-dynamodb";
import { DynamoDBDocument } from "@aws-sdk/lib-dynamodb";
import { accelerate, bust, status, type Options } from "fastpath-driver";

export async function use(): Promise<(string | undefined)[]> {
  const options: Options = { cache: { users: { maxAgeMs: 1 } }, trace: ({ operation }) => ({ error }) => console.log(operation, error?.name) };
  const client = accelerate(new DynamoDBClient());
  const db: DynamoDBDocument = accelerate(DynamoDBDocument.from(client), options);
  bust(db, "users", { id: 1 });
  // @ts-expect-error: a cache needs its age.
  accelerate(client, { cache: { users: {} } });
  // @ts-expect-error: this is no client.
  accelerate({});
  const { Item } = await client.send(new GetItemCommand({ TableName: "users", Key: {} }));
  return [Item?.id.S, (await status(db)).reason];
}
