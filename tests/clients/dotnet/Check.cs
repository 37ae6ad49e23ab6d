// SPDX-License-Identifier: Apache-2.0
//
// Runs the public methods of the class that the argument names. A test framework would need a NuGet package.

global using Strongroom;
global using static Check;
using System.Globalization;
using System.Reflection;
using System.Runtime.CompilerServices;

internal static class Check
{
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    public static void That(bool condition, [CallerArgumentExpression(nameof(condition))] string text = "")
    {
        if (!condition)
        {
            throw new Exception("expected: " + text);
        }
    }

    public static async Task<T> Throws<T>(Task call) where T : Exception
    {
        try
        {
            await call;
        }
        catch (T error)
        {
            return error;
        }
        throw new Exception("expected: " + typeof(T));
    }

    public static async Task Until(Func<bool> condition)
    {
        while (!condition())
        {
            await Task.Delay(10);
        }
    }

    public static async Task<List<T>> All<T>(IAsyncEnumerable<T> items)
    {
        List<T> all = [];
        await foreach (T item in items)
        {
            all.Add(item);
        }
        return all;
    }

    private static async Task Main(string[] arguments)
    {
        // The minus sign is that of Swedish. A real culture would need ICU.
        var culture = (CultureInfo)CultureInfo.InvariantCulture.Clone();
        culture.NumberFormat.NegativeSign = "\u2212";
        culture.DateTimeFormat.ShortDatePattern = "dd.MM.yyyy";
        CultureInfo.CurrentCulture = CultureInfo.DefaultThreadCurrentCulture = culture;

        foreach (MethodInfo test in Type.GetType(arguments[0], throwOnError: true)!.GetMethods(BindingFlags.Public | BindingFlags.Static))
        {
            try
            {
                await ((Task)test.Invoke(null, null)!).WaitAsync(2 * Limit);
            }
            catch (Exception error)
            {
                Console.WriteLine($"FAILED {test.Name}: {error}");
                Environment.ExitCode = 1;
            }
        }
    }
}
