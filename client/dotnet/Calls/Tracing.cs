// SPDX-License-Identifier: Apache-2.0
//
// Reports each call of the application as an Activity, which is the span of OpenTelemetry in .NET. It covers all retries.
// Traces leave the store's protection, so it has no key, no value, no end user, and no error message, which can name a key.

using System.Diagnostics;

namespace Strongroom;

internal static class Tracing
{
    private static readonly ActivitySource Source = new("Strongroom");

    public static Task<Message> RunAsync(Call call, Func<Task<Message>> run) => Source.HasListeners() ? TraceAsync(call, run) : run();

    private static async Task<Message> TraceAsync(Call call, Func<Task<Message>> run)
    {
        using Activity? activity = Source.StartActivity(call.Path, ActivityKind.Client);
        activity?.SetTag("db.system.name", "strongroom").SetTag("db.operation.name", call.Path);
        try
        {
            return await run().ConfigureAwait(false);
        }
        catch (Exception error)
        {
            activity?.SetStatus(ActivityStatusCode.Error).SetTag("error.type", error.GetType().FullName);
            throw;
        }
    }
}
