<?xml version="1.0"?>
<ruleset name="diskv">
  <file>.</file>
  <rule ref="Generic.PHP.Syntax"/>
  <rule ref="Generic.PHP.RequireStrictTypes"/>
  <rule ref="PSR12">
    <!-- Each program is one file. -->
    <exclude name="PSR1.Files.SideEffects"/>
  </rule>
</ruleset>
